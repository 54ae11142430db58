package partition

import (
	"cmp"
	"fmt"
	"slices"
	"sort"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/wal"
)

// Retention bounds the part of the log that is kept for readers of the feed and for slow followers,
// after the store has it durably. The node's disk cap overrides it.
type Retention struct {
	Age time.Duration // keeps younger entries (default 24 h)
	// Bytes is the size of the newest entries that are kept whatever their age (default 64 MiB). A
	// quiet partition may keep less: see Release.
	Bytes int64
	// MaxBytes is the most that is kept, even for registered consumers (default 256 MiB, at least
	// Bytes).
	MaxBytes int64
	// ConsumerAge is the maximum age of an entry that is kept only because a registered consumer
	// hasn't read it (default 72 h). So a consumer that is gone, but was never removed, doesn't
	// hold the log for ever.
	ConsumerAge time.Duration
}

func (t *Retention) setDefaults() {
	t.Age = cmp.Or(t.Age, 24*time.Hour)
	t.Bytes = cmp.Or(t.Bytes, 64<<20)
	t.MaxBytes = cmp.Or(t.MaxBytes, 256<<20)
	t.MaxBytes = max(t.MaxBytes, t.Bytes)
	t.ConsumerAge = cmp.Or(t.ConsumerAge, 72*time.Hour)
}

const (
	// retainEvery is the interval between truncations.
	retainEvery = 5 * time.Second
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

	lastRetain time.Time
	holders    struct { // the registered consumers, as they were at an applied index
		at  uint64
		all []event.Consumer
	}
	farBehind bool // entries that are kept for their size lie far behind the log's head
}

// retain truncates entries that nobody needs, and flushes the store when the log waits for that.
func (rt *retainer) retain(now time.Time) error {
	stats := rt.log.Stats()
	capMark, err := rt.markFrom(stats.CapIndex)
	if err != nil {
		return fmt.Errorf("partition %s: chain mark from %d: %w", rt.name, stats.CapIndex, err)
	}
	capWaits := stats.CapIndex > 0 && capMark == 0 && !rt.applier.flushing.Load()
	if capWaits {
		rt.applier.apply.Mark()
		if err := rt.applier.write(); err != nil {
			return fmt.Errorf("partition %s: %w", rt.name, err)
		}
	}
	if rt.applier.unflushed > flushBytes || rt.applier.compaction.flushDue || capWaits {
		rt.applier.flushSoon()
	}
	if now.Sub(rt.lastRetain) < retainEvery && capMark == 0 {
		return nil
	}
	rt.lastRetain, stats.CapIndex = now, max(stats.CapIndex, capMark)
	index, err := rt.retainIndex(now, stats)
	if err != nil || index < stats.First {
		return err
	}
	held, err := rt.heldPositions()
	if err != nil {
		return err
	}
	if err := rt.truncate(index); err != nil || len(held) == 0 {
		return err
	}
	return rt.tellLost(slices.Min(held))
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

func (rt *retainer) retainIndex(now time.Time, stats wal.GroupStats) (uint64, error) {
	positions, err := rt.heldPositions()
	if err != nil {
		return 0, err
	}
	t := rt.settings.Load().Retention
	if rt.farBehind {
		t.Bytes, rt.farBehind = min(t.Bytes, wal.MaxRewriteBytes/2), false
	}
	policy := wal.RetainPolicy{Consumers: true, ConsumerAge: t.ConsumerAge, Age: t.Age, Bytes: uint64(t.Bytes), MaxBytes: uint64(t.MaxBytes)}
	index := policy.Index(wal.RetainState{
		Now: now, Applied: rt.applier.store.State().Applied.Index, Flushed: rt.applier.flushed.Load(),
		Positions: positions, Stats: stats, Outline: rt.log.Outline(outlinePoints),
	})
	// On a full disk, the follower that gets a snapshot may need another one.
	if pinned := rt.snapshots.pinned(); pinned > 0 && (stats.CapIndex <= pinned || rt.opts.DiskFull() == "") {
		index = min(index, pinned)
	}
	return min(index, rt.group.Reported()), nil
}

// A truncation ends at a chain mark. The last one before the cap's index would leave some entries in the
// segments that have to go, and one entry keeps a whole segment. So the cap truncates to the next mark.

// markFrom returns the index of the first chain mark at or after index that is flushed, or 0. If there is
// none and the store is flushed, it returns the applied index, which truncate marks.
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

// heldPositions returns the indexes that consumers hold. A consumer that has lost its position
// holds none: it has to read a snapshot, and continues from another position. Otherwise a consumer
// that nobody removed would make every partition keep the maximum for ever.
func (rt *retainer) heldPositions() (positions []uint64, err error) {
	if applied := rt.applier.store.State().Applied.Index; rt.holders.at != applied { // only entries change the consumers
		if rt.holders.all, err = rt.applier.consumers(); err != nil {
			return nil, err
		}
		rt.holders.at = applied
	}
	if len(rt.holders.all) == 0 {
		return nil, nil
	}
	base, err := rt.applier.logBase()
	for i := range rt.holders.all {
		if p := rt.holders.all[i].Position; p.Index >= base.Index {
			positions = append(positions, p.Index)
		}
	}
	return positions, err
}

// truncate removes entries up to the last chain mark at or before index, because readers of the
// feed have to start at a mark.
func (rt *retainer) truncate(index uint64) error {
	if index == rt.applier.store.State().Applied.Index {
		rt.applier.apply.Mark()
		if err := rt.applier.write(); err != nil {
			return fmt.Errorf("partition %s: %w", rt.name, err)
		}
	}
	mark, ok, err := rt.applier.store.MarkAtOrBefore(index)
	if err != nil {
		return fmt.Errorf("partition %s: chain mark at or before %d: %w", rt.name, index, err)
	}
	if !ok || mark.Index < rt.log.FirstIndex() {
		return nil
	}
	if err := rt.log.Truncate(mark.Index); err != nil {
		return fmt.Errorf("partition %s: truncate the log to %d: %w", rt.name, mark.Index, err)
	}
	if err := rt.applier.apply.TrimMarks(mark.Index); err != nil {
		return fmt.Errorf("partition %s: %w", rt.name, err)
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

// Release makes the replica truncate its log soon. It is called after a Flush, for a quiet
// partition whose entries keep old segments from being freed.
//
// With far, those entries lie far behind the log's head. Then entries older than Age go although
// Bytes would keep them, until the rest is small enough to be moved to the head. Otherwise the log
// would grow to its cap because of a few entries, and the cap truncates without regard to ages and
// consumers.
func (r *Replica) Release(far bool) {
	r.box.call(func() { r.retainer.lastRetain, r.retainer.farBehind = time.Time{}, far })
}
