package event

import (
	"fmt"

	"github.com/zankv/zankv/cdc/base/multisha"
)

// Promise is one of the feed's promises (the architecture page of the manual lists them). A Violation names the broken one.
type Promise string

const (
	Ordered Promise = "ordered" // positions only grow
	Atomic  Promise = "atomic"  // an event is delivered whole
	// Reliable: no event is skipped or altered. Each names the event before it, and the chain
	// closes.
	Reliable Promise = "reliable"
	// Unique: no event is delivered twice. Where replays are allowed, a repeated event is
	// unchanged.
	Unique Promise = "unique"
	// Bookmarkable: no event comes at or before a position that a bookmark has passed.
	Bookmarkable Promise = "bookmarkable"
)

// Violation describes a broken promise: which one, at which position and how.
type Violation struct {
	Promise  Promise
	Position Position
	What     string
}

func (v *Violation) Error() string {
	return fmt.Sprintf("event: the feed isn't %s: at %s: %s", v.Promise, v.Position, v.What)
}

// Validator checks the feed's promises on the events of one partition, in the order in which a
// reader received them. Give it either events (Event) or lines of the JSON (Line, then End), not
// both. A Validator is of no use after its first violation. It holds only the state of one position,
// the digests of one event, and at most 1 MiB of mutations that wait to be hashed.
//
// It checks lines of all kinds. The digests of filtered mutations stand for the mutations. A
// heartbeat must name the last event that came and its chain, so it reveals a loss before it. A
// missing heartbeat isn't found. A snapshot is a declared gap: the stream continues from the
// snapshot's position, Snapshots counts it, and its rows must be complete.
//
// The zero Validator trusts the first event about its predecessor. If the predecessor is known,
// start with From.
type Validator struct {
	// AllowReplays accepts events that came before, because a reader gets some again after it
	// reconnects. An unbroken chain must lead from each run of repeated events to exactly the
	// position and chain at which new events continue. That proves that they are the same events.
	AllowReplays bool
	// AnyOrder says that the next line is Reordered. Whoever sets it must look at Unproved.
	AnyOrder bool

	stamp    Stamp   // of the last event
	history  History // the stream's history, once an event named it
	started  bool
	bookmark Position

	replaying   bool
	replayed    Position
	replayChain Chain

	// The following fields describe an event that isn't complete yet.
	line    Stamp
	of      uint32
	time    int64
	digests multisha.Batch[Digest]
	tail    bool // a reconnect repeated only the last lines of the event
	lost    lostOrders

	unproved      int
	firstUnproved Position

	beat      int64 // time of the last heartbeat
	snapshot  snapshotCheck
	last      snapshotCheck // the last complete snapshot
	snapshots int

	scratch Scratch
}

// From sets the start of the stream: after the event at position, whose chain is given. The zero
// Position is the beginning of the log.
func (v *Validator) From(position Position, chain Chain) {
	v.stamp.Position, v.stamp.Chain, v.started = position, chain, true
}

// Last returns the position and the chain of the last event that wasn't a replay.
func (v *Validator) Last() (Position, Chain) { return v.stamp.Position, v.stamp.Chain }

// Event checks the next event. It reports whether the event is a replay of one that came before.
func (v *Validator) Event(st *Stamp, ev *Event, names Names) (replay bool, err error) {
	if len(ev.Mutations) == 0 {
		return false, violation(Atomic, st.Position, "an event without mutations")
	}
	return v.next(st, func(prev Chain) Chain { return NextChain(prev, st, ev, names, &v.scratch) }, &st.PrevChain)
}

// next checks a complete event. compute returns the event's chain, given the chain before it.
// claimed is the previous chain according to the event, or nil if the event doesn't name it.
func (v *Validator) next(st *Stamp, compute func(prev Chain) Chain, claimed *Chain) (replay bool, err error) {
	if err := v.samePartition(st); err != nil {
		return false, err
	}
	if st.Prev.Compare(st.Position) >= 0 {
		return false, violation(Ordered, st.Position, "it names %s as the event before it", st.Prev)
	}
	if v.started && st.Position.Compare(v.stamp.Position) <= 0 {
		return true, v.replay(st, compute)
	}
	if v.replaying {
		return false, violation(Reliable, st.Position, "a replay that reached %s continued without coming by %s, "+
			"where it had been before", v.replayed, v.stamp.Position)
	}
	if !v.bookmark.IsZero() && st.Position.Index <= v.bookmark.Index {
		return false, violation(Bookmarkable, st.Position, "a bookmark had passed it, at %s", v.bookmark)
	}
	prev, known := v.stamp.Chain, v.started
	if known && st.Prev != v.stamp.Position {
		return false, violation(Reliable, st.Position, "a gap: it names %s as the event before it, but the last one was %s", st.Prev, v.stamp.Position)
	}
	if !known && claimed != nil {
		prev, known = *claimed, true
	}
	if known && claimed != nil && *claimed != prev {
		return false, violation(Reliable, st.Position, "it names chain %s as the one before it, but that was %s", *claimed, prev)
	}
	if known {
		if want := compute(prev); want != st.Chain {
			return false, violation(Reliable, st.Position, "chain %s, computed from the content %s: something was altered", st.Chain, want)
		}
	}
	v.stamp, v.started = *st, true
	return false, nil
}

func (v *Validator) samePartition(st *Stamp) error {
	if st.History.Differs(v.history) {
		return violation(Reliable, st.Position, "it is of history %s, but the stream is of %s: the partition was "+
			"recreated, and its positions mean others", st.History, v.history)
	}
	v.history = max(v.history, st.History)
	if v.stamp.Namespace == "" && v.stamp.Cluster == "" {
		return nil
	}
	if st.Cluster != v.stamp.Cluster || st.Namespace != v.stamp.Namespace || st.Partition != v.stamp.Partition {
		return violation(Reliable, st.Position, "it is of %s/%s-%d, but the stream is of %s/%s-%d", st.Cluster, st.Namespace, st.Partition,
			v.stamp.Cluster, v.stamp.Namespace, v.stamp.Partition)
	}
	return nil
}

func (v *Validator) replay(st *Stamp, compute func(prev Chain) Chain) error {
	if !v.AllowReplays {
		if st.Position == v.stamp.Position {
			return violation(Unique, st.Position, "it came twice")
		}
		return violation(Ordered, st.Position, "it came after %s", v.stamp.Position)
	}
	if v.replaying && st.Position.Compare(v.replayed) > 0 {
		if st.Prev != v.replayed {
			return violation(Reliable, st.Position, "a gap in a replay: it names %s as the event before it, but the last one was %s", st.Prev, v.replayed)
		}
		if want := compute(v.replayChain); want != st.Chain {
			return violation(Reliable, st.Position, "in a replay: chain %s, computed from the content %s: something was altered", st.Chain, want)
		}
	}
	if st.Position == v.stamp.Position {
		if st.Chain != v.stamp.Chain {
			return violation(Unique, st.Position, "it came again with chain %s, before it had %s", st.Chain, v.stamp.Chain)
		}
		v.replaying = false
		return nil
	}
	v.replaying, v.replayed, v.replayChain = true, st.Position, st.Chain
	return nil
}

// Bookmark checks a report that the stream is complete up to position.
func (v *Validator) Bookmark(position Position) error {
	if position.Index < v.bookmark.Index {
		return violation(Bookmarkable, position, "bookmarks went back from %s", v.bookmark)
	}
	if v.started && !v.replaying && position.Index < v.stamp.Position.Index {
		return violation(Bookmarkable, position, "an event at %s had come before", v.stamp.Position)
	}
	v.bookmark = position
	return nil
}

func violation(p Promise, at Position, format string, args ...any) error {
	return &Violation{Promise: p, Position: at, What: fmt.Sprintf(format, args...)}
}
