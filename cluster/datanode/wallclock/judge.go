package wallclock

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

const (
	// Tolerance is the most by which two clocks may differ. An outlier has to come within half of it, so
	// that a clock near the limit doesn't move leaderships back and forth.
	Tolerance = 2 * time.Second
	// jump is the largest step of the system's clock that is followed without asking.
	jump = 500 * time.Millisecond
)

// sample is a peer's clock. A clock is given by its shift: its time since 1970 minus the time on this
// node's monotonic clock.
type sample struct {
	shift  time.Duration
	slack  time.Duration // the most by which shift may be wrong
	at     time.Duration // when it arrived
	steady bool          // see judge.steady
}

func (s sample) near(shift, limit time.Duration) bool {
	return (s.shift - shift).Abs() <= limit+s.slack
}

// judge decides which time a node uses. It reads no clock.
type judge struct {
	own, used time.Duration     // the shifts of the system's clock and of the node's time
	samples   map[uint64]sample // recent ones, by peer
	checked   bool              // see Guard.Checked
	confirmed bool              // a majority of several nodes has agreed with used
	outlier   bool
}

// steady reports whether a majority has confirmed the system's clock since its last jump.
func (j *judge) steady() bool { return j.confirmed && j.used == j.own }

// observe takes a new reading of the system's clock, and reports whether that has jumped. The samples
// are void then, because the peers may have jumped, too.
func (j *judge) observe(own time.Duration) (jumped bool) {
	if jumped = (own - j.own).Abs() > jump; jumped {
		clear(j.samples)
	}
	if j.own = own; (own - j.used).Abs() <= jump {
		j.used, j.outlier = own, false
	}
	return jumped
}

// agreeing counts the peers whose clocks are near a shift.
func (j *judge) agreeing(shift, limit time.Duration) (n int) {
	for _, s := range j.samples {
		if s.near(shift, limit) {
			n++
		}
	}
	return n
}

// decide chooses the time. peers counts the silent ones, too.
func (j *judge) decide(peers int) {
	limit := Tolerance
	if j.outlier {
		limit /= 2
	}
	friends := j.agreeing(j.own, limit)
	if 2*(friends+1) > peers+1 {
		j.used, j.outlier = j.own, false
		j.confirmed = j.confirmed || friends > 0
	} else if theirs, found := j.majority(peers + 1); found {
		if j.used == j.own || !theirs.near(j.used, jump/2) { // else each sample would move the time a little
			j.used = theirs.shift
		}
		j.outlier, j.confirmed = true, true
	} else {
		j.decideTie(friends)
	}
	j.checked = j.checked || j.confirmed || peers > 0 && len(j.samples) == peers
}

// majority returns the middle one of the peers that agree, if they are a majority of the nodes.
func (j *judge) majority(nodes int) (sample, bool) {
	all := slices.SortedFunc(maps.Values(j.samples), func(a, b sample) int { return cmp.Compare(a.shift, b.shift) })
	for _, center := range all {
		group := slices.DeleteFunc(slices.Clone(all), func(s sample) bool {
			return !s.near(center.shift, Tolerance+center.slack)
		})
		if 2*len(group) > nodes {
			return group[len(group)/2], true
		}
	}
	return sample{}, false
}

// decideTie chooses the time while no majority agrees. friends is the number of peers that agree with
// the system's clock.
func (j *judge) decideTie(friends int) {
	if !j.checked && friends > 0 && friends == len(j.samples) { // waiting for a majority would slow the start
		j.used, j.checked = j.own, true
	}
	if j.confirmed || friends > 0 {
		return
	}
	for _, id := range slices.Sorted(maps.Keys(j.samples)) {
		if s := j.samples[id]; s.steady {
			j.used, j.confirmed = s.shift, true
			return
		}
	}
	// All nodes have just started, and a minority of them may already be a partition's quorum.
	if theirs, found := j.majority(len(j.samples) + 1); found {
		j.used, j.confirmed = theirs.shift, true
	}
}

// Status is the result of the comparison.
type Status struct {
	// Outlier says that a majority agrees on another time than that of the system's clock.
	Outlier bool
	// Disputed says that no majority agrees on any time, and that a peer differs from the system's clock,
	// or that this clock has jumped.
	Disputed bool
	// Offset is how far the system's clock is ahead of the node's time.
	Offset time.Duration
	// Peers says how far the clock of each peer that answers is ahead of the system's.
	Peers map[uint64]time.Duration
}

func (j *judge) status(peers int) Status {
	s := Status{Outlier: j.outlier, Offset: j.own - j.used, Peers: make(map[uint64]time.Duration, len(j.samples))}
	for id, one := range j.samples {
		s.Peers[id] = one.shift - j.own
	}
	friends := j.agreeing(j.own, Tolerance)
	s.Disputed = !j.outlier && 2*(friends+1) <= peers+1 && (friends < len(j.samples) || s.Offset != 0)
	return s
}
