package doctor

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/cdc/feeds"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/repair/links"
	"github.com/zankv/zankv/cli/internal/repair/primaries"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/partition/primacy"
)

const (
	// codePrimary means that clients can write to no cluster, or to two after a switch.
	codePrimary changefeed.Code = "primary-unclear"
	// codeSwitch means that a switch has left something to do, or to know.
	codeSwitch changefeed.Code = "switch-unfinished"

	// otherWithin bounds the questions to another cluster. A dead one must not hold up the console's page.
	otherWithin = 2 * time.Second
	// notedFor is how long after a link's last sign of life the role that it has noted still counts.
	notedFor = 90 * time.Second
)

// Peers reaches other clusters.
type Peers struct {
	// Context is for all calls to them. Dial decides which of its secrets they get.
	Context context.Context
	Dial    func(nodes []string) *client.Cluster
}

// Primaries adds the verdict of zankv-repair status on who is the primary of each namespace. It asks the
// clusters that a changefeed or a switch leads to. For the others, it takes the role that a running link has
// noted here. peers may be nil.
func (r *Report) Primaries(ctx context.Context, c *client.Cluster, all []feeds.Status, now time.Time, peers *Peers) {
	ctx, cancel := context.WithTimeout(ctx, linksWithin)
	defer cancel()
	top, err := c.Topology(ctx, "")
	if err != nil {
		return // Cluster reports that, and Links a partition without a leader
	}
	own, err := c.Sides(ctx, client.WithProfiles(top, top.Namespaces), linksWithin/5)
	if err != nil {
		return
	}
	clusters, others := map[string][]primaries.Cluster{}, map[string]*other{}
	for name, side := range own {
		if !side.Known() {
			continue
		}
		places, err := c.Places(ctx, name)
		if err != nil {
			continue
		}
		here := links.Described(c, top, side, places)
		clusters[name] = []primaries.Cluster{here}
		for id, nodes := range addresses(&here, all, name) {
			if others[id] == nil {
				others[id] = &other{noted: map[string]*primacy.Side{}}
			}
			if len(nodes) > 0 {
				others[id].nodes = nodes
			}
			others[id].noted[name] = noted(ctx, c, name, id, side, places, now)
		}
	}
	for id, o := range others {
		for name, cluster := range o.read(id, peers) {
			clusters[name] = append(clusters[name], cluster)
		}
	}
	for _, v := range primaries.Judge(clusters) {
		f := Finding{Namespace: v.Namespace, Stage: stageCluster, State: changefeed.Warning, Action: v.Advice()}
		switch {
		case v.Problem != "":
			f.Code, f.Reason = codePrimary, v.Problem
		case v.Warning != "" && v.Primary != "":
			f.Code, f.Reason, f.Note = codeSwitch, v.Warning, true
		default:
			continue
		}
		f.Action = cmp.Or(f.Action, "see zankv-repair status")
		r.add([]Finding{f})
	}
}

// addresses returns the other clusters of a namespace, with their nodes as far as they are known.
func addresses(here *primaries.Cluster, all []feeds.Status, namespace string) map[string][]string {
	nodes := map[string][]string{}
	for _, id := range here.Neighbours {
		nodes[id] = links.NodesOf(all, namespace, id)
	}
	if s := here.Switch; s != nil && len(nodes[s.To.Cluster]) == 0 {
		nodes[s.To.Cluster] = s.Nodes
	}
	return nodes
}

// noted returns another cluster's role as its link has noted it, or nil. The link must have run lately, and
// after a failover, because the note of a dead primary says for ever that it is open.
func noted(ctx context.Context, c *client.Cluster, namespace, id string, own *primacy.Side,
	places []*replaypb.PlacesResponse, now time.Time,
) *primacy.Side {
	origins := client.Origins(places[0])
	i := slices.IndexFunc(origins, func(o *replaypb.Origin) bool { return o.Cluster == id && len(o.Via) == 0 })
	if i < 0 || now.Sub(time.Unix(0, origins[i].Time)) > notedFor {
		return nil
	}
	_, all, err := c.Profile(namespace).Read(ctx)
	p := all[id]
	if err != nil || p == nil || p.Open && own.Sole && time.Unix(0, origins[i].Time).UnixMilli() < own.Generation {
		return nil
	}
	if own.Heard.Cluster == id && own.Heard.Generation > p.Number { // the note is older than the last switch
		return nil
	}
	role := nodeapi.Role{SyncerWriteOnly: !p.Open, Generation: p.Number, Sole: p.Sole}
	return &primacy.Side{Cluster: id, Record: role.Unrecorded(), Partitions: []primacy.Part{{Closed: !p.Open}}}
}

// other is another cluster. noted has a key for each namespace that it shares with this one.
type other struct {
	nodes []string
	noted map[string]*primacy.Side
}

func (o *other) read(id string, peers *Peers) map[string]primaries.Cluster {
	var asked map[string]*primacy.Side
	described := primaries.Cluster{Nodes: "NODE-OF-" + id + ":12382", HTTP: "NODE-OF-" + id + ":12380"}
	if len(o.nodes) > 0 {
		described.Nodes = strings.Join(o.nodes, ",")
	}
	if len(o.nodes) > 0 && peers != nil {
		c := peers.Dial(o.nodes)
		defer c.Close()
		ctx, cancel := context.WithTimeout(peers.Context, otherWithin)
		defer cancel()
		if asked = links.ReadOther(ctx, c, id, slices.Collect(maps.Keys(o.noted))); asked != nil {
			described.HTTP = c.HTTP()
		}
	}
	all := map[string]primaries.Cluster{}
	for name, side := range o.noted {
		if described.Side = side; asked != nil && asked[name].Known() {
			described.Side = asked[name]
		}
		if described.Side != nil {
			all[name] = described
		}
	}
	return all
}
