package links

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cluster/partition/primacy"
)

// otherWithin bounds the questions to a third cluster, which may be dead.
const otherWithin = 5 * time.Second

// Others returns what can be read of the clusters that replicate some namespaces with either end of a link, by
// namespace. It asks those that a changefeed leads to. The others are peers without a state.
func Others(ctx context.Context, l Link, namespaces []string) (map[string][]primacy.Peer, error) {
	others, nodes := map[string][]string{}, map[string][]string{}
	for _, end := range []End{l.From, l.To} {
		for _, ns := range namespaces {
			within, cancel := context.WithTimeout(ctx, otherWithin)
			places, err := end.Places(within, ns)
			if cancel(); err != nil { // the switch itself reports a cluster that doesn't work
				break
			}
			for _, id := range Neighbours(places) {
				if id != l.From.ID && id != l.To.ID && !slices.Contains(others[ns], id) {
					others[ns] = append(others[ns], id)
				}
			}
		}
	}
	if len(others) == 0 {
		return nil, ctx.Err()
	}
	for _, end := range []End{l.From, l.To} {
		feeds, _ := ListFeeds(ctx, end.Cluster, "") // without them, the others count as silent
		for ns, ids := range others {
			for _, id := range ids {
				if nodes[id] == nil {
					nodes[id] = NodesOf(feeds, ns, id)
				}
			}
		}
	}
	all, read := map[string][]primacy.Peer{}, map[string]map[string]*primacy.Side{}
	for id := range nodes {
		var shared []string
		for ns, ids := range others {
			if slices.Contains(ids, id) {
				shared = append(shared, ns)
			}
		}
		if len(nodes[id]) > 0 {
			c := client.DialLinked(ctx, nodes[id])
			read[id] = ReadOther(ctx, c, id, shared)
			c.Close()
		}
	}
	for ns, ids := range others {
		for _, id := range slices.Sorted(slices.Values(ids)) {
			all[ns] = append(all[ns], cmp.Or(read[id][ns], &primacy.Side{Cluster: id}).Peer())
		}
	}
	return all, ctx.Err()
}

// NodesOf returns the nodes of another cluster as a syncer's changefeed names them, or none.
func NodesOf(feeds []admin.Status, namespace, cluster string) []string {
	for _, f := range feeds {
		if f.Spec.Namespace == namespace && NamedFor(&f.Spec, cluster) {
			return Target(f.Spec.SinkURI)
		}
	}
	return nil
}

// ReadOther returns some namespaces of a cluster that may be dead, or nil. id is the cluster that is expected.
func ReadOther(ctx context.Context, c *client.Cluster, id string, namespaces []string) map[string]*primacy.Side {
	ctx, cancel := context.WithTimeout(ctx, otherWithin)
	defer cancel()
	all, err := c.Sides(ctx, namespaces, otherWithin/2)
	if err != nil || all[namespaces[0]].Cluster != id {
		return nil
	}
	return all
}
