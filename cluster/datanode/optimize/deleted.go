package optimize

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/zankv/zankv/cdc/base/wakeup"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/partition"
	"github.com/zankv/zankv/cluster/store"
)

const (
	// gatherTime is how long a replica's first range waits for others. The replica flushes meanwhile.
	gatherTime = time.Second
	// roomWait is the time after which ranges are tried again that the disk had no room for.
	roomWait = time.Minute
	// mostRanges bounds the separate ranges of a replica. Further ones are left to RocksDB.
	mostRanges = 64
	// leastBytes is the smallest piece that is worth rewriting the files around it.
	leastBytes = 1 << 20
)

// errPending says that ranges have to wait, because a compaction wouldn't free their space or isn't needed for it.
var errPending = errors.New("the engine hasn't finished a deletion")

// keyRange is the keys in [start, end). An empty end is after all keys.
type keyRange struct{ start, end []byte }

// reaches reports whether the range ends at or after key.
func (r keyRange) reaches(key []byte) bool { return len(r.end) == 0 || bytes.Compare(r.end, key) >= 0 }

// rows returns the range's rows. Those of all keys include the indexes, which aren't in the order of the keys.
func (r keyRange) rows() []engine.Range {
	if len(r.start)+len(r.end) == 0 {
		return store.AllRows()
	}
	return store.KeyRows(r.start, r.end)
}

// deleted holds the deleted ranges of one replica that wait for their compaction.
type deleted struct {
	ranges []keyRange
	litter []keyRange // of rows of secondary indexes, not of keys
	due    time.Time
}

// join adds a range to others. It joins one that it touches.
func join(ranges []keyRange, r keyRange) []keyRange {
	for i := range ranges {
		have := &ranges[i]
		if !have.reaches(r.start) || !r.reaches(have.start) {
			continue
		}
		if bytes.Compare(r.start, have.start) < 0 {
			have.start = r.start
		}
		if len(have.end) > 0 && r.reaches(have.end) {
			have.end = r.end
		}
		return ranges
	}
	if len(ranges) < mostRanges {
		return append(ranges, r)
	}
	return ranges
}

// RangeDeleted notes that a partition's replica has deleted the keys in [start, end). An empty end is
// after all keys. It keeps both slices, and doesn't block.
func (o *Optimizer) RangeDeleted(name string, start, end []byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.noteLocked(name, gatherTime, &deleted{ranges: []keyRange{{start, end}}})
}

// Littered notes that deleted entries make rows of a replica's secondary index slow to read, or that the
// index was removed. It keeps the range, and doesn't block.
func (o *Optimizer) Littered(name string, rows engine.Range) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.noteLocked(name, gatherTime, &deleted{litter: []keyRange{{rows.Lower, rows.Upper}}})
}

// noteLocked adds ranges to those that wait. If there are none, they are due after the delay.
func (o *Optimizer) noteLocked(name string, delay time.Duration, more *deleted) {
	d := o.mu.deleted[name]
	if d == nil {
		d = &deleted{due: time.Now().Add(delay)}
		o.mu.deleted[name] = d
	}
	for _, r := range more.ranges {
		d.ranges = join(d.ranges, r)
	}
	for _, r := range more.litter {
		d.litter = join(d.litter, r)
	}
	o.wake()
}

func (o *Optimizer) wake() {
	wakeup.Send(o.noted)
}

// reclaim compacts deleted ranges when they are due, until ctx ends.
func (o *Optimizer) reclaim(ctx context.Context) {
	for ctx.Err() == nil {
		name, due := o.firstDue()
		var later <-chan time.Time
		if left := time.Until(due); name != "" && left <= 0 {
			o.reclaimPartition(ctx, name)
			continue
		} else if name != "" {
			later = time.After(left)
		}
		select {
		case <-later:
		case <-o.noted:
		case <-ctx.Done():
		}
	}
}

// firstDue returns the partition whose ranges are due first. The name is "" if there is nothing to do.
func (o *Optimizer) firstDue() (first string, due time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.mu.on.Err() != nil {
		return "", due
	}
	for name, d := range o.mu.deleted {
		if first == "" || d.due.Before(due) {
			first, due = name, d.due
		}
	}
	return first, due
}

// reclaimPartition compacts the deleted ranges of a partition. If it can't now, they wait again.
func (o *Optimizer) reclaimPartition(node context.Context, name string) {
	o.mu.Lock()
	due := o.mu.deleted[name]
	delete(o.mu.deleted, name)
	o.mu.reclaiming = len(due.ranges)
	ctx, cancel := context.WithCancel(o.mu.on)
	o.mu.Unlock()
	defer cancel()
	defer context.AfterFunc(node, cancel)()

	err := o.compactDeleted(ctx, name, due)
	stopped := errors.Is(err, context.Canceled)
	if err != nil && !stopped && !errors.Is(err, errPending) && !errors.Is(err, partition.ErrClosed) {
		o.opts.Logger.Warn("the space of deleted keys isn't free yet", "partition", name, "error", err)
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.mu.reclaiming = 0
	switch {
	case stopped, errors.Is(err, errPending):
		o.noteLocked(name, gatherTime, due)
	case errors.Is(err, errNoRoom):
		o.noteLocked(name, roomWait, due)
	}
}

func (o *Optimizer) compactDeleted(ctx context.Context, name string, due *deleted) error {
	r := o.opts.Replica(name)
	if r == nil {
		return partition.ErrClosed
	}
	if err := o.compactLitter(ctx, r, due.litter); err != nil {
		return err
	}
	due.litter = nil // it isn't compacted again if the ranges have to wait
	if m, _ := r.EngineMetrics(); m.DeletionPending && len(due.ranges) > 0 {
		return errPending
	}
	var rows []engine.Range
	for _, keys := range due.ranges {
		rows = append(rows, keys.rows()...)
	}
	pieces, err := r.Pieces(rows, pieceBytes)
	if err != nil {
		return err
	}
	for _, piece := range pieces {
		if piece.Bytes < leastBytes {
			continue
		}
		if err := o.compact(ctx, r, piece.Range); errors.Is(err, errNoRoom) {
			return o.compactSmall(ctx, r, err)
		} else if err != nil {
			return err
		}
	}
	return nil
}

// compactLitter compacts rows however little of the files they take: they may all be in the memtable.
func (o *Optimizer) compactLitter(ctx context.Context, r *partition.Replica, litter []keyRange) error {
	var rows []engine.Range
	for _, l := range litter {
		rows = append(rows, engine.Range{Lower: l.start, Upper: l.end})
	}
	pieces, err := r.Pieces(rows, pieceBytes)
	for i := 0; i < len(pieces) && err == nil; i++ {
		err = o.compact(ctx, r, pieces[i].Range)
	}
	return err
}

// compactSmall compacts a whole store at once if the rows that are left fit on the disk, however large
// its files are. Otherwise it returns noRoom.
func (o *Optimizer) compactSmall(ctx context.Context, r *partition.Replica, noRoom error) error {
	return o.inTurn(ctx, func() error {
		if fits, err := r.HoldsLess(o.opts.Room()); !fits {
			return cmp.Or(err, noRoom)
		}
		for _, rows := range store.AllRows() {
			if err := r.Compact(ctx, rows); err != nil {
				return err
			}
		}
		return nil
	})
}
