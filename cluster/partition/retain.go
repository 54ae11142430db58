package partition

import (
	"fmt"
	"slices"
	"time"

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
	if t.Age == 0 {
		t.Age = 24 * time.Hour
	}
	if t.Bytes == 0 {
		t.Bytes = 64 << 20
	}
	if t.MaxBytes == 0 {
		t.MaxBytes = 256 << 20
	}
	t.MaxBytes = max(t.MaxBytes, t.Bytes)
	if t.ConsumerAge == 0 {
		t.ConsumerAge = 72 * time.Hour
	}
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

// retain truncates entries that nobody needs, and flushes the store when the log waits for that.
func (r *Replica) retain(now time.Time) error {
	stats := r.log.Stats()
	if r.unflushed > flushBytes || stats.CapIndex > r.flushed.Load() {
		r.flushSoon()
	}
	if now.Sub(r.lastRetain) < retainEvery {
		return nil
	}
	r.lastRetain = now
	index, err := r.retainIndex(now, stats)
	if err != nil || index < stats.First {
		return err
	}
	held, err := r.heldPositions()
	if err != nil {
		return err
	}
	if err := r.truncate(index); err != nil || len(held) == 0 {
		return err
	}
	return r.tellLost(slices.Min(held))
}

// tellLost logs which consumers a truncation has cost their position. furthest is the lowest index
// that a consumer held before it.
func (r *Replica) tellLost(furthest uint64) error {
	base, err := r.logBase()
	if err != nil || base.Index <= furthest {
		return err
	}
	all, err := r.consumers()
	for _, c := range all {
		if c.Position.Index >= furthest && c.Position.Index < base.Index {
			r.opts.Logger.Warn("a consumer lost its place in the log: it has to read a snapshot; raise wal_consumer_bytes, wal_consumer_seconds or "+
				"wal_max_disk_bytes, or remove the consumer if it is gone",
				"partition", r.name, "consumer", c.ID, "position", c.Position.String(), "oldest", base.String(), "leading", r.Leading())
		}
	}
	return err
}

func (r *Replica) retainIndex(now time.Time, stats wal.GroupStats) (uint64, error) {
	positions, err := r.heldPositions()
	if err != nil {
		return 0, err
	}
	t := r.settings.Load().Retention
	if r.farBehind {
		t.Bytes, r.farBehind = min(t.Bytes, wal.MaxRewriteBytes/2), false
	}
	policy := wal.RetainPolicy{Consumers: true, ConsumerAge: t.ConsumerAge, Age: t.Age, Bytes: uint64(t.Bytes), MaxBytes: uint64(t.MaxBytes)}
	index := policy.Index(wal.RetainState{
		Now: now, Applied: r.store.State().Applied.Index, Flushed: r.flushed.Load(), Positions: positions,
		Stats: stats, Outline: r.log.Outline(outlinePoints),
	})
	if pinned := r.snapshots.pinned(); pinned > 0 {
		index = min(index, pinned)
	}
	return min(index, r.group.Reported()), nil
}

// heldPositions returns the indexes that consumers hold. A consumer that has lost its position
// holds none: it has to read a snapshot, and continues from another position. Otherwise a consumer
// that nobody removed would make every partition keep the maximum for ever.
func (r *Replica) heldPositions() (positions []uint64, err error) {
	if applied := r.store.State().Applied.Index; r.holders.at != applied { // only entries change the consumers
		if r.holders.all, err = r.consumers(); err != nil {
			return nil, err
		}
		r.holders.at = applied
	}
	if len(r.holders.all) == 0 {
		return nil, nil
	}
	base, err := r.logBase()
	for i := range r.holders.all {
		if p := r.holders.all[i].Position; p.Index >= base.Index {
			positions = append(positions, p.Index)
		}
	}
	return positions, err
}

// truncate removes entries up to the last chain mark at or before index, because readers of the
// feed have to start at a mark.
func (r *Replica) truncate(index uint64) error {
	if index == r.store.State().Applied.Index {
		r.apply.Mark()
		if err := r.apply.Commit(); err != nil {
			return fmt.Errorf("partition %s: %w", r.name, err)
		}
	}
	mark, ok, err := r.store.MarkAtOrBefore(index)
	if err != nil {
		return fmt.Errorf("partition %s: chain mark at or before %d: %w", r.name, index, err)
	}
	if !ok || mark.Index < r.log.FirstIndex() {
		return nil
	}
	if err := r.log.Truncate(mark.Index); err != nil {
		return fmt.Errorf("partition %s: truncate the log to %d: %w", r.name, mark.Index, err)
	}
	if err := r.apply.TrimMarks(mark.Index); err != nil {
		return fmt.Errorf("partition %s: %w", r.name, err)
	}
	return r.apply.Commit()
}

// flushSoon starts a flush of the store on another goroutine, one at a time.
func (r *Replica) flushSoon() {
	if !r.flushing.CompareAndSwap(false, true) {
		return
	}
	r.unflushed = 0
	r.tasks.Go(func() {
		defer r.flushing.Store(false)
		if err := r.Flush(); err != nil {
			r.opts.Fatal(err)
		}
	})
}

// Flush makes applied state durable. After that, the log keeps those entries only for readers.
func (r *Replica) Flush() error {
	r.hold()
	defer r.state.RUnlock()
	if r.store == nil {
		return nil
	}
	return r.flush()
}

// Release makes the replica truncate its log soon. It is called after a Flush, for a quiet
// partition whose entries keep old segments from being freed.
//
// With far, those entries lie far behind the log's head. Then entries older than Age go although
// Bytes would keep them, until the rest is small enough to be moved to the head. Otherwise the log
// would grow to its cap because of a few entries, and the cap truncates without regard to ages and
// consumers.
func (r *Replica) Release(far bool) {
	r.box.call(func() { r.lastRetain, r.farBehind = time.Time{}, far })
}
