// Package status finds out how clusters stand to each other: which is the primary of a namespace, which
// replicates to which, and what would be lost if one died. It changes nothing.
package status

import (
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/diff"
	"github.com/zankv/zankv/cli/internal/repair/links"
	"github.com/zankv/zankv/cli/internal/repair/primaries"
	"github.com/zankv/zankv/cluster/peer/profile"
)

// Standing describes clusters that replicate with each other at one moment.
type Standing struct {
	At       string    `json:"at"`
	Clusters []Cluster `json:"clusters"`
	Ways     []Way     `json:"ways"`
	// Namespaces name the primary of each namespace that replicates.
	Namespaces []primaries.Verdict `json:"namespaces,omitempty"`
	// Unreplicated are the namespaces and databases that would be lost with their cluster.
	Unreplicated []Unreplicated `json:"unreplicated,omitempty"`
	// Silent are the addresses of nodes that didn't answer, if no node of their cluster did.
	Silent []string `json:"silent,omitempty"`
	// Unreachable are the ids of the clusters that weren't named or didn't answer, if there are more
	// than two clusters.
	Unreachable []string `json:"unreachable,omitempty"`
	Gaps        []Gap    `json:"missing,omitempty"`
	// Blocked are the links that are held, and the ends of links through Kafka that can't use a topic.
	Blocked []Blocked `json:"blocked,omitempty"`
	// Unchecked describes what else couldn't be looked at.
	Unchecked []string `json:"unchecked,omitempty"`
	// Lacks are the users, settings, changefeeds and groups that differ. Uncompared describes the namespaces
	// whose profiles couldn't be read.
	Lacks      []*profile.Lack `json:"lacks,omitempty"`
	Uncompared []string        `json:"uncompared,omitempty"`
	Logs       []Log           `json:"logs,omitempty"`
}

// Cluster describes one cluster.
type Cluster struct {
	Cluster string `json:"cluster"`
	// Clients can write to all namespaces ("open"), to none ("closed"), or to some partitions
	// ("partly").
	Clients   string `json:"clients"`
	Conflicts uint64 `json:"conflicts"` // rows of the conflict log, diverged keys included
	Diverged  uint64 `json:"diverged"`
	// Clock is how far the wall clocks are ahead of the local one, in seconds.
	Clock float64 `json:"clock_seconds"`
	// Inconsistent are the namespaces with an unfinished full sync.
	Inconsistent []string `json:"inconsistent,omitempty"`
}

// Ways of a Way's changes.
const (
	WayRuns    = links.Runs
	WayPaused  = links.Paused
	WayIdle    = links.Idle
	WayNone    = links.None
	WayHeld    = "held" // by the source's nodes, because it has taken back a full sync
	WayDead    = "source silent"
	WayMissing = "not replicated" // the target lacks the namespace
	WayRelayed = "relayed"
	WayUnheard = "target silent"
)

// Way describes how the changes of a namespace get from one cluster to another.
type Way struct {
	From      string `json:"from"`
	To        string `json:"to"`
	Namespace string `json:"namespace"`
	State     string `json:"state"`
	// Entries and Seconds say how much To lacks, counted from the end of From's own log. That would be
	// lost if From died now. Both are -1 if From doesn't answer, To needs a full sync, or Without
	// isn't empty.
	Entries int64   `json:"lag_entries"`
	Seconds float64 `json:"lag_seconds"`
	// Until: To has every change that was made in From up to this time (ns since 1970), or 0.
	Until   int64  `json:"until"`
	Problem string `json:"problem,omitempty"`
	// Without are the namespace's databases that don't reach To.
	Without []string `json:"without,omitempty"`
	// Via are the clusters that relay the changes, in order.
	Via []string `json:"via,omitempty"`
	// Topic is the Kafka topic of the link. If From doesn't answer, Unapplied describes the changes
	// there that To lacks.
	Topic     string   `json:"kafka_topic,omitempty"`
	Unapplied []string `json:"unapplied,omitempty"`
	// Flow is nil unless the way runs.
	*Flow
}

// Look asks clusters how they stand to each other. nodes are gRPC addresses of one or more nodes of
// each. If there are more than two clusters, it also asks those that changefeeds lead to. kafka has URIs
// that replace those of links with the same topic.
func Look(ctx context.Context, nodes, kafka []string, namespace string) (*Standing, error) {
	s := &survey{Standing: &Standing{At: time.Now().UTC().Format(time.RFC3339)}, tried: map[string]bool{},
		topics: links.Topics{URIs: kafka}, only: namespace}
	defer s.close()
	if err := s.askGiven(ctx, nodes); err != nil {
		return nil, err
	}
	if len(s.all) == 0 {
		return nil, failure.New(failure.Unavailable, "check that the nodes run, and that their gRPC port (12382 by "+
			"default) can be reached from here", "no node answers")
	}
	if namespace != "" && !slices.ContainsFunc(s.all, func(k known) bool { return len(k.top.Namespaces) > 0 }) {
		return nil, failure.New(failure.NotFound, "", "no cluster that answers has a namespace %.80q", namespace)
	}
	if err := s.followSwitches(ctx); err != nil {
		return nil, err
	}
	if err := s.follow(ctx); err != nil {
		return nil, err
	}
	for _, k := range s.all {
		if err := s.cluster(ctx, k, s.all); err != nil {
			return nil, err
		}
	}
	s.relayed()
	for _, k := range s.all {
		if err := s.unreplicated(ctx, k, s.all); err != nil {
			return nil, err
		}
	}
	s.includeDatabases()
	if err := s.inward(ctx); err != nil {
		return nil, err
	}
	s.outward()
	if err := s.unconsumed(ctx); err != nil {
		return nil, err
	}
	s.blocked()
	s.gaps()
	s.unlinked()
	s.lacks(ctx)
	s.logs(ctx)
	s.primaries()
	return s.Standing, nil
}

// cluster adds a cluster and the ways into it.
func (s *Standing) cluster(ctx context.Context, to known, all []known) error {
	c := Cluster{Cluster: to.id}
	open, closed := false, false
	for _, ns := range to.top.Namespaces {
		if side := to.sides[ns]; side != nil {
			open, closed = open || !side.Closed(), closed || !side.Open()
		}
		until := map[string]int64{}
		for _, p := range to.places[ns] {
			c.Conflicts, c.Diverged = c.Conflicts+p.ConflictRows, c.Diverged+p.Diverged
			if client.IsTorn(p) && !slices.Contains(c.Inconsistent, ns) {
				c.Inconsistent = append(c.Inconsistent, ns)
			}
			for _, from := range p.Senders {
				if from.Sender.GetNamespace() == ns {
					id := from.Sender.GetCluster()
					if before, ok := until[id]; !ok || from.Time < before {
						until[id] = from.Time
					}
				}
			}
		}
		for _, from := range all {
			if from.id != to.id && slices.Contains(from.top.Namespaces, ns) {
				way, err := wayOf(ctx, from, to, ns)
				if err != nil {
					return err
				}
				s.Ways = append(s.Ways, way)
				delete(until, from.id)
			}
		}
		for _, id := range slices.Sorted(maps.Keys(until)) { // of clusters that don't answer
			s.Ways = append(s.Ways, Way{From: id, To: to.id, Namespace: ns, State: WayDead, Entries: -1, Seconds: -1,
				Until: until[id]})
		}
	}
	c.Clients = map[[2]bool]string{{true, false}: "open", {false, true}: "closed", {true, true}: "partly",
		{}: "open"}[[2]bool{open, closed}]
	clocks, err := to.peer.Clocks(ctx)
	for _, clock := range clocks {
		if ahead := clock.Ahead.Seconds(); math.Abs(ahead) > math.Abs(c.Clock) {
			c.Clock = ahead
		}
	}
	s.Clusters = append(s.Clusters, c)
	return err
}

func wayOf(ctx context.Context, from, to known, namespace string) (Way, error) {
	way := Way{From: from.id, To: to.id, Namespace: namespace}
	link := links.Link{From: links.End{Cluster: from.peer, ID: from.id}, To: links.End{Cluster: to.peer, ID: to.id}}
	var err error
	if way.State, way.Topic, err = link.State(ctx, []string{namespace}); err != nil {
		return way, err
	}
	if way.State == WayRuns {
		way.Flow = flowOf(ctx, from, to, &way)
	}
	l, err := link.Lag(ctx, namespace)
	if err != nil {
		if f := failure.Of(err); f.Code == failure.Refused { // it needs a full sync
			way.Entries, way.Seconds, way.Problem = -1, -1, f.Message
			return way, nil
		}
		return way, err
	}
	way.Entries, way.Until, way.Seconds = int64(l.Entries), l.Time, l.Behind().Seconds()
	err = addLibraries(ctx, link, &way)
	return way, err
}

// addLibraries adds the changes of libraries that To lacks to a way's lag, as one entry each.
func addLibraries(ctx context.Context, link links.Link, way *Way) error {
	from, to, err := link.Contents(ctx, way.Namespace)
	if err != nil {
		return err
	}
	differing, err := diff.Libraries(ctx, from, to, 0)
	for _, l := range differing {
		if !l.Unreplicated() {
			continue
		}
		if way.Entries++; l.Time() != 0 {
			way.Seconds = max(way.Seconds, time.Since(time.Unix(0, l.Time())).Seconds())
		}
	}
	return err
}
