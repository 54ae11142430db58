package undo

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/cdc/tail"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cluster/store"
)

// window has the selected part of each partition's changes. Its partitions are the present ones. Times and indexes
// rise across a growth, so a partition's span also holds for the changes of its keys in its ancestors.
type window struct {
	cut     store.Partitioning
	growths []*replaypb.Growth
	spans   map[uint32]span // lacks the partitions that aren't selected
}

// span is a window in one partition. It includes both positions, and the first time.
type span struct {
	from, until bound
	sync        *syncSpan // nil unless the span is that of unfinished full syncs
}

// bound is a time, a position, or neither for an open end.
type bound struct {
	time     int64 // ns
	position event.Position
	history  event.History
	among    uint32 // the number of partitions at the position
}

func newWindow(o *Options, database int, top *replaypb.TopologyResponse) (*window, error) {
	w := &window{
		cut:     store.Partitioning{Hash: top.Hash, Partitions: uint32(len(top.Partitions))},
		growths: top.Growths, spans: map[uint32]span{},
	}
	single := o.From.IsPosition() || o.Until.IsPosition()
	switch {
	case o.Databases != nil && !slices.Contains(o.Databases, database), o.Databases == nil && single && database != 0:
		return w, nil
	case single && (len(o.Databases) > 1 || len(o.Partitions) != 1 && w.cut.Partitions > 1):
		return nil, failure.Misuse(errors.New("a position belongs to one partition of one database: " +
			"add --partition, or give a list, as 0=2-1041,1=2-99,db1/0=2-7"))
	case len(o.Partitions) > 0 && slices.Max(o.Partitions) >= w.cut.Partitions:
		return nil, noPartition(slices.Max(o.Partitions), w.cut)
	}
	from, err := w.bounds(o.From, database, o.Partitions)
	if err != nil {
		return nil, fmt.Errorf("--from: %w", err)
	}
	until, err := w.bounds(o.Until, database, o.Partitions)
	if err != nil {
		return nil, fmt.Errorf("--until: %w", err)
	}
	for n := range w.cut.Partitions {
		first, begins := from[n]
		last, ends := until[n]
		switch {
		case begins != ends && o.From.Listed() != nil && o.Until.Listed() != nil:
			return nil, failure.Misuse(fmt.Errorf("only one of --from and --until names db%d/%d", database, n))
		case !begins || !ends || !single && o.Partitions != nil && !slices.Contains(o.Partitions, n):
		case last.time != 0 && last.time <= first.time, last.among != 0 && last.position.Index < first.position.Index:
			return nil, failure.Misuse(errors.New("--until must be later than --from, as in --from 45m --until 30m"))
		default:
			w.spans[n] = span{from: first, until: last}
		}
	}
	return w, nil
}

func noPartition(n uint32, cut store.Partitioning) error {
	return failure.New(failure.NotFound, "", "there is no partition %d: want 0 to %d", n, cut.Partitions-1)
}

// bounds returns one end of the window for each partition that the places name.
func (w *window) bounds(places tail.DatabasePlaces, database int, chosen []uint32) (map[uint32]bound, error) {
	numbers := slices.Collect(store.Numbers{Step: 1, Count: w.cut.Partitions}.All())
	if places.IsPosition() && chosen != nil {
		numbers = chosen
	}
	all := map[uint32]bound{}
	for n, text := range places.ByPartition(database, numbers) {
		var b bound
		cut := w.cut
		if t, err := time.Parse(time.RFC3339Nano, text); err == nil {
			b.time = t.UnixNano()
		} else if position, history, err := event.ParsePositionOf(text); err == nil {
			cut = w.cutAt(position)
			b = bound{position: position, history: history, among: cut.Partitions}
		}
		if n >= cut.Partitions {
			return nil, noPartition(n, cut)
		}
		for heir := range cut.Sharing(n, w.cut).All() {
			if _, twice := all[heir]; twice {
				return nil, failure.Misuse(fmt.Errorf("partition %d has places from before and after a growth", heir))
			}
			all[heir] = b
		}
	}
	return all, nil
}

// cutAt returns the partitioning that a position belongs to.
func (w *window) cutAt(p event.Position) store.Partitioning {
	for _, g := range w.growths {
		if p.Index < g.Start.GetIndex() {
			return store.Partitioning{Hash: w.cut.Hash, Partitions: g.From}
		}
	}
	return w.cut
}

func (s *span) has(at event.Position, time int64) bool {
	return !s.from.follows(at, time) && (s.until.time == 0 || time < s.until.time) &&
		(s.until.among == 0 || at.Index <= s.until.position.Index)
}

// follows reports whether the bound lies after an event.
func (b *bound) follows(at event.Position, time int64) bool {
	return time < b.time || at.Index < b.position.Index
}

// check returns an error if an event shows that the bound's position is from another log.
func (b *bound) check(cut store.Partitioning, st *event.Stamp) error {
	at, p := st.Position, b.position
	if b.among == cut.Partitions && (b.history.Differs(st.History) ||
		at.Index >= p.Index && at.Term < p.Term || at.Index <= p.Index && at.Term > p.Term) {
		return failure.New(failure.Invalid, "take the position from zankv-cdc tail or history",
			"position %s doesn't belong to partition %d, which has %s@%s", p, st.Partition, at, st.History)
	}
	return nil
}
