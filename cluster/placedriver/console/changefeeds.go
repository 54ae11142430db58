package console

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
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
	Feeds    []feedRow
	Links    []link
	Logs     []standing.Reach
	Problems []problemGroup
	Missing  []string
}

type feedRow struct {
	ID, Namespace, Sink string
	State               changefeed.State
	Partitions          uint32
	standing.Totals
	Trouble *changefeed.Trouble
	Command string // for the trouble
	// Lag is in seconds; -1 if a partition hasn't begun.
	Lag float64

	root    string // the id of the changefeed, or of its parent
	inbound bool   // it brings another cluster's changes
}

// leadsTo reports whether the changefeed is a syncer's direct link to a cluster, or its link through Kafka from it.
func (r *feedRow) leadsTo(cluster string) bool {
	if r.inbound {
		return strings.HasSuffix(r.root, "-from-"+cluster)
	}
	return strings.HasPrefix(r.Sink, "zankv://") && strings.HasSuffix(r.root, "-to-"+cluster)
}

// link sums up the changes that go one way between this cluster and another one.
type link struct {
	Cluster  string
	Incoming bool
	// Lag is the highest of all partitions, in seconds; -1 if one has nothing yet.
	Lag float64
	// Exact says that a changefeed has measured Lag. Otherwise it is the age of the last confirmation, and so a bound.
	Exact            bool
	NeedSync, InSync int // partitions that need a full sync, or are in one
}

// family returns the names of the visit's namespace and its databases.
func (v *visit) family() []string {
	return slices.DeleteFunc(namespaces(v.view), func(name string) bool {
		return name != v.ns.Name && database.Home(name, v.view.Namespaces[name].Database) != v.ns.Name
	})
}

func (c *Console) changefeeds(v *visit) (any, error) {
	if _, err := grpcAddresses(v.view); err != nil {
		return nil, err
	}
	p, family := &changefeedsPage{}, v.family()
	var problems []Problem
	var unchecked, unlisted error
	var asking sync.WaitGroup
	asking.Go(func() { problems, unchecked = c.exams.recent(v.Context()) })
	asking.Go(func() { p.Logs = logReach(c, v, family) })
	p.Links, p.Missing = c.links(v.Context(), v, family)
	p.Missing = append(p.Missing, c.unled(v, "Links")...)
	if p.Feeds, unlisted = c.listFeeds(v.Context(), v, family); unlisted != nil {
		p.Missing = append(p.Missing, "The changefeeds: "+unlisted.Error())
	}
	measureLinks(p.Links, p.Feeds)
	if asking.Wait(); unchecked != nil && c.opts.Doctor != nil {
		p.Missing = append(p.Missing, "The findings: "+unchecked.Error())
	}
	others := func(p Problem) bool { return !slices.Contains(family, p.Namespace) }
	own := slices.DeleteFunc(slices.Clone(problems), others)
	p.Problems = groupProblems(v.view, own, func(string) bool { return true })
	return p, nil
}

// listFeeds lists the changefeeds of some namespaces, where "" stands for all. v may be nil.
func (c *Console) listFeeds(ctx context.Context, v *visit, namespaces []string) (rows []feedRow, err error) {
	nodes, err := grpcAddresses(c.opts.Meta.View())
	if err != nil {
		return nil, err
	}
	service, err := admin.Dial(nodes, c.dialOptions()...)
	if err != nil {
		return nil, err
	}
	defer service.Close()
	ctx, cancel := context.WithTimeout(c.callContext(ctx, v), 2*askWithin)
	defer cancel()
	for _, name := range namespaces {
		all, err := service.List(ctx, name)
		if err != nil {
			return nil, err
		}
		for i := range all {
			row := feedRowOf(&all[i], nodes[0], time.Now())
			for _, t := range row.Trouble.All() {
				t.Action = c.withAddresses(t.Action)
			}
			rows = append(rows, row)
		}
	}
	return rows, nil
}

func feedRowOf(s *admin.Status, node string, now time.Time) feedRow {
	parts := standing.Of(s, now)
	row := feedRow{
		ID: s.Spec.ID, Namespace: s.Spec.Namespace, Sink: s.Spec.SinkURI, State: standing.State(s, parts),
		Partitions: standing.Count(s), Totals: standing.Total(parts), Trouble: standing.Worst(parts),
		root: cmp.Or(s.Spec.Parent, s.Spec.ID), inbound: s.Spec.Inbound(),
	}
	if row.Lag = row.LagSeconds; row.Time == 0 {
		row.Lag = -1
	}
	step := "query"
	if row.State == changefeed.Paused {
		step = "resume"
	}
	row.Command = shell.Command("zankv-cdc", "changefeed", step, "--nodes", node, "-c", row.root)
	return row
}

// links sums up the links of some namespaces. v may be nil.
func (c *Console) links(ctx context.Context, v *visit, family []string) (all []link, missing []string) {
	found := map[link]*link{}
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
	missing = askAll(ctx, c, v, "/logsync/stats", fromJSON[nodeapi.LogSync], take)
	for l := range maps.Values(found) {
		all = append(all, *l)
	}
	slices.SortFunc(all, func(a, b link) int {
		if a.Cluster == b.Cluster && a.Incoming {
			return -1
		}
		return cmp.Or(cmp.Compare(a.Cluster, b.Cluster), 1)
	})
	return all, missing
}

// measureLinks gives each outgoing link the lag of its changefeeds, which is the one that the map and the tools show.
func measureLinks(links []link, feeds []feedRow) {
	for i := range links {
		l := &links[i]
		for _, r := range feeds {
			if l.Incoming || r.inbound || !r.leadsTo(l.Cluster) {
				continue
			}
			if !l.Exact {
				l.Lag, l.Exact = 0, true
			}
			l.Lag = higherLag(l.Lag, r.Lag)
		}
	}
}

func (l *link) add(p *nodeapi.LogSynced) {
	l.Lag = higherLag(l.Lag, p.LagSeconds)
	if p.NeedsSync {
		l.NeedSync++
	}
	if p.Syncing {
		l.InSync++
	}
}
