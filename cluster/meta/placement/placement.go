// Package placement decides which nodes hold the replicas of which partitions, and which of them lead.
// It consists of pure functions: a picture of the cluster goes in, and the next steps come out.
//
// # Rules
//
// Next follows these rules. An earlier one takes precedence over a later one.
//
//  1. No step costs a partition its quorum, and only one step at a time changes a partition.
//  2. Repair: a replica is rebuilt elsewhere when its node was away for the grace time. One whose data
//     is lost is removed and created again.
//  3. Drain: replicas leave nodes that are to be empty, are replaced, or lack the namespace's tags.
//  4. Count: a partition has as many replicas as its namespace wants.
//  5. Spread: replicas lie in different data centres (tag dc_info) and then in different racks (tag
//     rack), as evenly as the nodes allow. So if enough nodes exist, no data centre holds a quorum.
//  6. Balance: each node has its share of replicas and of preferred leaders, rounded up or down. This
//     holds for each namespace and for all together. Shares are in proportion to disk sizes, as far as
//     spread allows. Partitions with one replica leave no choice of leaders, so a node may then lead one
//     more or less over all.
//
// If a namespace names data centres for its leaders, each partition keeps a replica in one of them.
// Balance never takes the last one away, and a new replica goes there first, as far as spread allows.
//
// A good replica is removed only if as many good ones as wanted are left. Spread is a repair: it moves
// the replicas of healthy partitions whenever rules 2 to 4 have nothing to do, to nodes that have been
// back for a quarter of the grace time. Balance moves replicas only while balancing is allowed and
// nothing is broken or being repaired.
//
// Nothing happens by itself during an upgrade, or while half of the nodes or more are away.
// Drain and count are what operators ask for, and go on.
//
// # Shares
//
// A share is usually not a whole number. There is always a placement that gives each node its share
// rounded up or down, in every namespace and over all: replicas flow from partitions through data
// centres, racks and namespaces to nodes, and a flow network with whole limits has a whole solution.
// The next higher or lower number is therefore good enough, and moves nothing.
//
// # The end
//
// In a cluster where nothing else changes, plans come to an end. Each step of rules 2 to 4 brings a
// partition closer to what is wanted. A step of rule 5 spreads a partition better, and those of rule 6
// never undo that. What balance plans at a time makes the numbers more even.
//
// # Cost
//
// With 50 nodes, Next takes about 1 ms of processor time for 1000 partitions, and 6 ms for 10,000
// (BenchmarkNext, AMD EPYC). It copies 2 to 3 % more replicas than the lowest possible number
// (TestFewestCopies).
package placement

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/zankv/zankv/cluster/meta"
)

// ErrTooFewNodes reports that a namespace needs more replicas than there are suitable nodes.
var ErrTooFewNodes = errors.New("placement: too few nodes")

// The node tags that name the node's data centre and rack.
const (
	dcTag   = "dc_info"
	rackTag = "rack"
)

// Candidate is a node that may get replicas, with its load from other namespaces.
type Candidate struct {
	ID       meta.NodeID
	DC, Rack string
	Replicas int
	Leaders  int // number of partitions whose preferred leader it is
}

// Candidates returns the nodes that may hold the namespace's replicas. They are live, have no
// learner's role, and have every tag that the namespace requires.
func Candidates(v *meta.View, ns meta.Namespace) []Candidate {
	var cs []Candidate
	for _, n := range v.LiveNodes() {
		if n.Role != "" || !hasTags(n.Tags, ns.Tags) {
			continue
		}
		c := Candidate{ID: n.ID, DC: n.Tags[dcTag], Rack: n.Tags[rackTag]}
		for _, p := range v.PlacedOn(n.ID) {
			c.Replicas++
			if p.Placement.Nodes[0] == n.ID {
				c.Leaders++
			}
		}
		cs = append(cs, c)
	}
	return cs
}

func hasTags(has, wants map[string]string) bool {
	for name, want := range wants {
		got, ok := has[name]
		if !ok || (want != "" && got != want) {
			return false
		}
	}
	return true
}

// Initial places a namespace that has no replicas yet. The raft ids are 1 to the number of
// replicas, in the order of Nodes. The first node is the preferred leader.
func Initial(ns meta.Namespace, candidates []Candidate) ([]meta.Placement, error) {
	if len(candidates) < ns.Replicas {
		return nil, fmt.Errorf("%w: namespace %s wants %d replicas on nodes with tags %v, and %d nodes are live and fit: start more nodes, or ask for fewer replicas",
			ErrTooFewNodes, ns.Name, ns.Replicas, slices.Sorted(maps.Keys(ns.Tags)), len(candidates))
	}
	b := emptyBoard(ns, candidates)
	for i := range b.parts {
		p := &b.parts[i]
		for range ns.Replicas {
			b.change(p, append(p.voters, b.target(p, none)))
		}
		b.change(p, first(p.voters, slices.MinFunc(p.voters, func(u, v int) int { return b.leaders.gain(p.space, u) - b.leaders.gain(p.space, v) })))
	}
	b.replicas.settle(func(h hop) {
		voters := slices.Clone(h.part.voters)
		voters[slices.Index(voters, h.from)] = h.to
		b.change(h.part, voters)
	})
	b.leaders.settle(func(h hop) { b.change(h.part, first(h.part.voters, h.to)) })
	placements := make([]meta.Placement, ns.Partitions)
	for i := range placements {
		placements[i] = b.placement(&b.parts[i])
	}
	return placements, nil
}

// emptyBoard returns the candidates and the namespace without replicas. What the candidates hold of
// other namespaces counts for the balance over all. Each replica that a node has less there is better.
func emptyBoard(ns meta.Namespace, candidates []Candidate) *board {
	p := &Picture{Namespaces: []Namespace{{Name: ns.Name, Replicas: ns.Replicas, LeaderDCs: ns.LeaderDCNames()}}}
	for _, c := range candidates {
		p.Nodes = append(p.Nodes, Node{ID: c.ID, Tags: map[string]string{dcTag: c.DC, rackTag: c.Rack}})
	}
	for i := range ns.Partitions {
		p.Partitions = append(p.Partitions, Partition{ID: meta.PartitionID{Namespace: ns.Name, Number: i}})
	}
	b := newBoard(p)
	nothing := make([]float64, len(candidates))
	b.replicas.total, b.leaders.total = newTally(nothing, 1), newTally(nothing, 1)
	for _, c := range candidates {
		b.replicas.total.count[b.node(c.ID)] = c.Replicas
		b.leaders.total.count[b.node(c.ID)] = c.Leaders
	}
	everything := func(*part) bool { return true }
	b.replicas.open, b.leaders.open = everything, everything
	b.replicas.allowed = func(p *part, from, to int) bool { return b.takes(p, to) && !b.worsens(p, from, to) }
	b.leaders.allowed = func(p *part, _, to int) bool { return slices.Contains(p.voters, to) }
	return b
}

func (b *board) placement(on *part) meta.Placement {
	p := meta.Placement{Partition: on.ID, RaftIDs: map[meta.NodeID]uint64{}, MaxRaftID: uint64(len(on.voters))}
	for i, n := range on.voters {
		p.Nodes = append(p.Nodes, b.id(n))
		p.RaftIDs[b.id(n)] = uint64(i + 1)
	}
	return p
}
