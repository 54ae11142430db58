package partition

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sort"
	"time"

	"github.com/zankv/zankv/cluster/partition/logshare"
	"github.com/zankv/zankv/wal"
)

// Retention bounds the part of the log that is kept for readers of the feed and for slow followers,
// after the store has it durably. The node's disk cap overrides it.
type Retention struct {
	Age time.Duration // keeps younger entries (default 24 h)
	// Bytes is the size of the newest entries that are kept whatever their age (default 64 MiB).
	Bytes int64
	// MaxBytes is the most that is kept, even for registered consumers, but at least Bytes. 0 means
	// no limit.
	MaxBytes int64
	// ConsumerAge is the maximum age of an entry that is kept only because a registered consumer
	// hasn't read it (default 72 h). So a consumer that is gone, but was never removed, doesn't
	// hold the log for ever.
	ConsumerAge time.Duration
}

func (t *Retention) setDefaults() {
	t.Age = cmp.Or(t.Age, 24*time.Hour)
	t.Bytes = cmp.Or(t.Bytes, 64<<20)
	if t.MaxBytes > 0 {
		t.MaxBytes = max(t.MaxBytes, t.Bytes)
	}
	t.ConsumerAge = cmp.Or(t.ConsumerAge, 72*time.Hour)
}

const (
	// retainEvery is the interval between truncations.
	retainEvery = 5 * time.Second
	// commitPatience is how long the cap waits for uncommitted entries before the partition loses its share.
	commitPatience = 10 * time.Second
	// flushBytes is the size of applied, unflushed entries that makes a flush due. A restart
	// replays about as much.
	flushBytes = 48 << 20
	// outlinePoints is the resolution at which age and size are measured. With it, the headroom
	// reported to a consumer is accurate to a 32nd of the limit, even if much more than the limit
	// was written since the last truncation.
	outlinePoints = 256
)

// retainer truncates a replica's log.
type retainer struct {
	*wiring
	applier   *applier
	snapshots *snapshots

	holds      LogHolds
	lastRetain time.Time
	// lastUnblocked is the last time at which the cap didn't wait for uncommitted entries.
	lastUnblocked time.Time
	reads         backgroundReads
	marked        uint64 // see markEachSegment
}

// retain truncates entries that nobody needs, and flushes the store when the log waits for that.
func (rt *retainer) retain(now time.Time) error {
	rt.log.Settle(rt.applier.flushed.Load())
	stats := rt.log.Stats()
	// The log waits for the entries up to this index to be dropped or moved.
	inTheWay := max(stats.CapIndex, stats.MoveIndex, stats.DamagedIndex)
	if err := rt.flushFor(inTheWay); err != nil {
		return err
	}
	if stats.CapIndex <= rt.group.Reported() || rt.lastUnblocked.IsZero() {
		rt.lastUnblocked = now
	}
	if now.Sub(rt.lastRetain) < retainEvery && inTheWay == 0 {
		return nil
	}
	if inTheWay == 0 {
		if done, err := rt.reads.try(rt.applier, rt.applier.store.TouchRetained); !done || err != nil {
			return err
		}
	}
	rt.lastRetain, rt.reads.waits = now, false
	demand, err := rt.holds.update(now, stats.Bytes, stats.Appended)
	if err != nil {
		return err
	}
	state := wal.RetainState{
		Now: now, Applied: min(rt.applier.store.State().Applied.Index, rt.group.Reported()),
		Flushed: rt.applier.flushed.Load(), Stats: stats, Outline: rt.log.Outline(outlinePoints),
	}
	for _, h := range demand.Holds {
		state.Positions = append(state.Positions, h.Index)
	}
	if err := errors.Join(rt.trim(state), rt.markEachSegment()); err != nil {
		return fmt.Errorf("partition %s: retention: %w", rt.name, err)
	}
	rt.holds.snapshotBelow.Store(rt.snapshotBelow(state))
	if len(state.Positions) == 0 || rt.log.FirstIndex() == stats.First {
		return nil
	}
	return rt.tellLost(slices.Min(state.Positions))
}

// flushFor begins a flush if one is due, or if no flushed chain mark covers index, which may be 0.
func (rt *retainer) flushFor(index uint64) error {
	mark, err := rt.markFrom(index)
	waits := err == nil && index > 0 && mark == 0 && !rt.applier.flushing.Load()
	if waits {
		rt.applier.apply.Mark()
		err = rt.applier.write()
	}
	if err != nil {
		return fmt.Errorf("partition %s: chain mark from %d: %w", rt.name, index, err)
	}
	if rt.applier.unflushed > flushBytes || rt.applier.compaction.flushDue || waits {
		rt.applier.flushSoon()
	}
	return nil
}

// trim drops the entries that the limits don't keep, and lets the others move out of old segments.
func (rt *retainer) trim(s wal.RetainState) error {
	stats, share := s.Stats, rt.holds.share.Load()
	capMark, capErr := rt.markFrom(stats.CapIndex)
	moveMark, moveErr := rt.markFrom(stats.MoveIndex)
	damageMark, err := rt.markFrom(stats.DamagedIndex)
	if err := cmp.Or(capErr, moveErr, err); err != nil {
		return err
	}
	s.Stats.CapIndex = min(max(stats.CapIndex, capMark), rt.beyondShare(s, share))
	t := rt.settings.Load().Retention
	index := wal.RetainPolicy{
		Consumers: true, ConsumerAge: t.ConsumerAge, Age: t.Age, Bytes: uint64(t.Bytes), MaxBytes: uint64(t.MaxBytes),
	}.Index(s)
	// On a full disk, the follower that gets a snapshot may need another one.
	pinned := rt.snapshots.pinned()
	if pinned > 0 && pinned < index && (stats.CapIndex <= pinned || rt.opts.DiskFull() == "") {
		index, moveMark = pinned, 0
	}
	if index = min(max(index, damageMark), s.Applied); index >= stats.First {
		if err := rt.truncate(index); err != nil {
			return err
		}
	}
	if share == nil || moveMark < rt.log.FirstIndex() || moveMark > s.Applied {
		return nil
	}
	rt.log.AllowMove(moveMark)
	return rt.markIfApplied(moveMark)
}

// beyondShare returns the index up to which the disk cap may drop entries. share may be nil.
func (rt *retainer) beyondShare(s wal.RetainState, share *logshare.Share) uint64 {
	switch {
	case share == nil:
		return 0
	case s.Now.Sub(rt.lastUnblocked) > commitPatience:
		return s.Applied // uncommitted entries can only be rewritten with the whole log, so that has to be short
	}
	s.Stats.CapIndex = 0
	s.Positions = slices.DeleteFunc(slices.Clone(s.Positions), func(index uint64) bool { return index < share.HoldsFrom })
	return wal.RetainPolicy{Consumers: true, Bytes: uint64(share.Bytes)}.Index(s)
}

// snapshotBelow returns the index before which a follower is quicker with a snapshot, or 0. A follower
// keeps its log if somebody holds a position that far back.
func (rt *retainer) snapshotBelow(s wal.RetainState) uint64 {
	if s.Stats.Bytes < snapshotLeastBytes {
		return 0
	}
	s.Stats.CapIndex = 0
	bytes := max(snapshotLeastBytes, snapshotFactor*rt.applier.state.engine.Metrics().DiskBytes)
	return wal.RetainPolicy{Consumers: true, Bytes: bytes}.Index(s)
}

// tellLost logs which consumers a truncation has cost their position. furthest is the lowest index
// that a consumer held before it.
func (rt *retainer) tellLost(furthest uint64) error {
	base, err := rt.applier.logBase()
	if err != nil || base.Index <= furthest {
		return err
	}
	all, err := rt.applier.consumers()
	for _, c := range all {
		if c.Position.Index >= furthest && c.Position.Index < base.Index {
			rt.opts.Logger.Warn("a consumer lost its position in the log, and has to read a snapshot; raise "+
				"wal_consumer_bytes, wal_consumer_seconds or wal_max_disk_bytes, free disk space, or remove "+
				"the consumer if it is gone",
				"partition", rt.name, "consumer", c.ID, "position", c.Position.String(), "oldest", base.String(), "leading", rt.servingNow())
		}
	}
	return err
}

// A truncation ends at a chain mark. The last one before the cap's index would leave some entries in the
// segments that have to go, and one entry keeps a whole segment. So the cap truncates to the next mark.

// markFrom returns the index of the first chain mark at or after index that is flushed, or 0. If there is
// none and the store is flushed, it returns the applied index, which the caller marks.
func (rt *retainer) markFrom(index uint64) (found uint64, err error) {
	flushed := rt.applier.flushed.Load()
	if index == 0 || flushed < index {
		return 0, nil
	}
	if flushed == rt.applier.store.State().Applied.Index {
		found = flushed
	}
	sort.Search(int(flushed-index+1), func(i int) bool {
		mark, ok, markErr := rt.applier.store.MarkAtOrBefore(index + uint64(i))
		err = cmp.Or(err, markErr)
		if ok = ok && mark.Index >= index; ok {
			found = mark.Index
		}
		return ok
	})
	return found, err
}

// markEachSegment gives a quiet partition a chain mark for each segment with entries of it. A reader begins at a mark,
// and would otherwise search many files for a recent event.
func (rt *retainer) markEachSegment() error {
	applied := rt.applier.store.State().Applied.Index
	if rt.marked = cmp.Or(rt.marked, applied); rt.marked == applied || rt.log.Tail(rt.marked).Behind == 0 {
		return nil
	}
	rt.marked = applied
	return rt.markIfApplied(applied)
}

// markIfApplied makes a chain mark at index if that is the applied one.
func (rt *retainer) markIfApplied(index uint64) error {
	if index != rt.applier.store.State().Applied.Index {
		return nil
	}
	rt.applier.apply.Mark()
	return rt.applier.write()
}

// truncate removes entries up to the last chain mark at or before index, because readers of the
// feed have to start at a mark.
func (rt *retainer) truncate(index uint64) error {
	if err := rt.markIfApplied(index); err != nil {
		return err
	}
	mark, ok, err := rt.applier.store.MarkAtOrBefore(index)
	if err != nil {
		return fmt.Errorf("chain mark at or before %d: %w", index, err)
	}
	if !ok || mark.Index < rt.log.FirstIndex() {
		return nil
	}
	if err := rt.log.Truncate(mark.Index); err != nil {
		return fmt.Errorf("truncate the log to %d: %w", mark.Index, err)
	}
	if err := rt.applier.apply.TrimMarks(mark.Index); err != nil {
		return err
	}
	return rt.applier.write()
}

// flushSoon starts a flush of the store on another goroutine, one at a time.
func (a *applier) flushSoon() {
	if !a.flushing.CompareAndSwap(false, true) {
		return
	}
	a.unflushed, a.compaction.flushDue = 0, false
	a.tasks.Go(func() {
		defer a.flushing.Store(false)
		if err := a.Flush(); err != nil {
			a.opts.Fatal(err)
		}
	})
}

// Flush makes applied state durable. After that, the log keeps those entries only for readers.
func (a *applier) Flush() error {
	a.hold()
	defer a.state.RUnlock()
	if a.store == nil {
		return nil
	}
	return a.flush()
}

// Flushed returns the index up to which the store has the entries durably.
func (a *applier) Flushed() uint64 { return a.flushed.Load() }
