package console

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/base/shell"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cdc/changefeed/standing"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/nodeapi"
)

// changefeedsPage is the data of the template "changefeeds".
type changefeedsPage struct {
	Feeds   []feedRow
	Links   []link
	Missing []string
}

type feedRow struct {
	ID, Namespace, Sink string
	State               changefeed.State
	Partitions          uint32
	standing.Totals
	Trouble *changefeed.Trouble
	Command string // for the trouble
}

// link sums up the changes that go one way between this cluster and another one.
type link struct {
	Cluster  string
	Incoming bool
	// Lag is the highest of all partitions, in seconds; -1 if one has nothing yet.
	Lag              float64
	NeedSync, InSync int // partitions that need a full sync, or are in one
}

// family returns the names of the visit's namespace and its databases.
func (v *visit) family() []string {
	return slices.DeleteFunc(namespaces(v.view), func(name string) bool {
		return name != v.ns.Name && database.Home(name, v.view.Namespaces[name].Database) != v.ns.Name
	})
}

func (c *Console) changefeeds(v *visit) (any, error) {
	nodes, err := grpcAddresses(v.view)
	if err != nil {
		return nil, err
	}
	p := &changefeedsPage{}
	p.Links, p.Missing = c.links(v)
	if p.Feeds, err = c.listFeeds(v, nodes); err != nil {
		p.Missing = append(p.Missing, "The changefeeds: "+err.Error())
	}
	return p, nil
}

func (c *Console) listFeeds(v *visit, nodes []string) (rows []feedRow, err error) {
	service, err := admin.Dial(nodes, c.opts.Dial.Option())
	if err != nil {
		return nil, err
	}
	defer service.Close()
	ctx, cancel := context.WithTimeout(c.callContext(v.Context(), v), 3*askWithin)
	defer cancel()
	for _, name := range v.family() {
		all, err := service.List(ctx, name)
		if err != nil {
			return nil, err
		}
		for i := range all {
			s := &all[i]
			parts := standing.Of(s, time.Now())
			row := feedRow{
				ID: s.Spec.ID, Namespace: name, Sink: s.Spec.SinkURI, State: standing.State(s, parts),
				Partitions: standing.Count(s), Totals: standing.Total(parts), Trouble: standing.Worst(parts),
			}
			step := "query"
			if row.State == changefeed.Paused {
				step = "resume"
			}
			row.Command = shell.Command("zankv-cdc", "changefeed", step, "--nodes", nodes[0], "-c", cmp.Or(s.Spec.Parent, s.Spec.ID))
			rows = append(rows, row)
		}
	}
	return rows, nil
}

func (c *Console) links(v *visit) (all []link, missing []string) {
	family, found := v.family(), map[link]*link{}
	add := func(partition string, incoming bool, p *nodeapi.LogSynced) {
		if id, err := meta.ParsePartitionID(partition); err == nil && slices.Contains(family, id.Namespace) {
			key := link{Cluster: p.Cluster, Incoming: incoming}
			found[key] = cmp.Or(found[key], new(key))
			found[key].add(p)
		}
	}
	take := func(_ meta.NodeID, s nodeapi.LogSync) {
		for _, p := range s.Synced {
			add(p.Name, true, &p)
		}
		for _, p := range s.Peers {
			add(p.Name, false, &nodeapi.LogSynced{Cluster: p.Cluster, LagSeconds: p.LagSeconds})
		}
	}
	missing = askAll(v.Context(), c, v, "/logsync/stats", fromJSON[nodeapi.LogSync], take)
	for l := range maps.Values(found) {
		all = append(all, *l)
	}
	slices.SortFunc(all, func(a, b link) int {
		if a.Cluster == b.Cluster && a.Incoming {
			return -1
		}
		return cmp.Or(cmp.Compare(a.Cluster, b.Cluster), 1)
	})
	return all, append(missing, c.unled(v, "Links")...)
}

func (l *link) add(p *nodeapi.LogSynced) {
	if l.Lag < 0 || p.LagSeconds < 0 {
		l.Lag = -1
	} else {
		l.Lag = max(l.Lag, p.LagSeconds)
	}
	if p.NeedsSync {
		l.NeedSync++
	}
	if p.Syncing {
		l.InSync++
	}
}
