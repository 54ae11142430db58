package slowness

import (
	"slices"
	"time"
)

// A time is much longer than another if it exceeds that by both a factor and a margin.
const (
	factor = 3
	margin = 30 * time.Millisecond
)

func muchLonger(a, b time.Duration) bool { return a > factor*b && a > b+margin }

// Cluster has the recent Figures of the nodes, by id.
type Cluster map[uint64]*Figures

// Group has the voters that some of a node's partitions share.
type Group struct {
	Voters []uint64
	// Far means that their leaders belong in other data centres than this node's. Its distance is no fault then.
	Far bool
	// Chosen has the voters in the data centres that are named for their leaders, if this node is one of them.
	Chosen []uint64
}

// Cause names the part of a node that is slow.
type Cause string

// The causes.
const (
	Disk    Cause = "disk"
	CPU     Cause = "cpu"
	Network Cause = "network"
)

// Lag describes a node that is much slower than the others. It is zero for any other.
type Lag struct {
	// Commit is how long a commit would take with the node as the leader.
	Commit time.Duration
	Cause  Cause
	// Own is the node's figure for the Cause, and Usual that of the middle voter.
	Own, Usual time.Duration
}

// Compare returns a node's worst Lag, if it lags in at least half of its groups. Groups of fewer than three voters
// don't count: their commits wait for all voters, whoever leads.
func (c Cluster) Compare(self uint64, groups []Group) (worst Lag) {
	balance := 0
	for _, g := range groups {
		if len(g.Voters) < 3 {
			continue
		}
		lag := c.compareIn(g, self)
		if balance--; lag.Commit > 0 {
			balance += 2
		}
		if lag.Commit > worst.Commit {
			worst = lag
		}
	}
	if balance < 0 {
		return Lag{}
	}
	return worst
}

func (c Cluster) compareIn(g Group, self uint64) Lag {
	own := c[self]
	commit := func(leader uint64, f *Figures) time.Duration {
		return f.Scheduling + max(f.Sync, c.toQuorum(g, leader, func(f *Figures) time.Duration { return f.Sync }))
	}
	lag := Lag{Commit: commit(self, own)}
	// An operator who names a data centre accepts its distance. Lines count only against another named voter.
	quicker := func(id uint64) bool { return c[id] != nil && muchLonger(lag.Commit, commit(id, c[id])) }
	if g.Far || len(g.Chosen) > 0 && !slices.ContainsFunc(g.Chosen, quicker) {
		lag.Commit = own.Scheduling + own.Sync
	}
	if lag.Commit >= Broken || !muchLonger(lag.Commit, c.usual(g, commit)) { // a node that is cut off leads nothing
		return Lag{}
	}
	cause, figure := Network, func(leader uint64, _ *Figures) time.Duration {
		return c.toQuorum(g, leader, func(*Figures) time.Duration { return 0 })
	}
	switch { // a lack of CPU time also prolongs the two other figures
	case 4*own.Scheduling > lag.Commit:
		cause, figure = CPU, func(_ uint64, f *Figures) time.Duration { return f.Scheduling }
	case 2*own.Sync > lag.Commit:
		cause, figure = Disk, func(_ uint64, f *Figures) time.Duration { return f.Sync }
	}
	lag.Cause, lag.Own, lag.Usual = cause, figure(self, own), c.usual(g, figure)
	return lag
}

// toQuorum returns how long a leader waits until a majority has done some work, and has answered.
func (c Cluster) toQuorum(g Group, leader uint64, work func(*Figures) time.Duration) time.Duration {
	return c.usual(g, func(id uint64, f *Figures) time.Duration {
		if id == leader {
			return 0
		}
		return c[leader].RoundTrip(id) + work(f)
	})
}

// usual returns the middle voter's figure. That of a silent voter is Broken.
func (c Cluster) usual(g Group, figure func(id uint64, f *Figures) time.Duration) time.Duration {
	all := slices.Repeat([]time.Duration{Broken}, len(g.Voters))
	for i, id := range g.Voters {
		if f := c[id]; f != nil {
			all[i] = figure(id, f)
		}
	}
	return middle(all)
}

// Unreached counts the voters that a node has no line to. One without Figures reaches none.
func (c Cluster) Unreached(from uint64, voters []uint64) (n int) {
	for _, id := range voters {
		if id != from && (c[from] == nil || c[from].RoundTrip(id) == Broken) {
			n++
		}
	}
	return n
}

// Cut returns the nodes that one has no line to, although another node reaches them.
func (c Cluster) Cut(from uint64) (ids []uint64) {
	for id, d := range c[from].RoundTrips {
		for _, other := range c {
			if d == Broken && other.RoundTrip(id) != Broken {
				ids = append(ids, id)
				break
			}
		}
	}
	slices.Sort(ids)
	return ids
}
