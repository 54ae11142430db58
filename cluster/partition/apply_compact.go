package partition

import (
	"bytes"
	"context"
	"errors"
	"sync/atomic"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/store"
)

// compaction is a replica's part in compacting its store. The node decides when that happens.
type compaction struct {
	running atomic.Pointer[context.CancelFunc]

	// The replica's goroutine owns these.
	deleted []deletedRange // by the pending write
	dropped []engine.Range // rows of indexes, by the same
	// flushDue says that the memtable holds a deleted range. The Compactor sees only rows in files.
	flushDue bool
	flushdb  flushdbWatch
}

type deletedRange struct{ start, end []byte }

// interrupt ends a running compaction, which holds the state lock shared. The caller has set
// replacing, and is about to take that lock. Compact sets running before it reads replacing, so one
// of the two notices the other.
func (c *compaction) interrupt() {
	if cancel := c.running.Load(); cancel != nil {
		(*cancel)()
	}
}

// noteDeleted remembers the ranges that an event of so many bytes deletes.
func (a *applier) noteDeleted(ev *event.Event, size int) {
	if a.opts.Compactor == nil || a.logOnly {
		return
	}
	a.compaction.flushdb.note(ev, size)
	for i := range ev.Mutations {
		if m := &ev.Mutations[i]; m.Op == event.OpRange && len(m.Key)+len(m.Value) > 0 {
			a.compaction.deleted = append(a.compaction.deleted, deletedRange{bytes.Clone(m.Key), bytes.Clone(m.Value)})
		}
	}
}

// noteDropped remembers the rows of a secondary index that an event removes.
func (a *applier) noteDropped(rows engine.Range) {
	if a.opts.Compactor != nil && !a.logOnly {
		a.compaction.dropped = append(a.compaction.dropped, rows)
	}
}

// tellDeleted reports the ranges that the last write has deleted.
func (a *applier) tellDeleted() {
	for _, d := range a.compaction.deleted {
		a.compaction.flushDue = true
		a.opts.Compactor.OnRangeDeleted(d.start, d.end)
	}
	for _, rows := range a.compaction.dropped {
		a.opts.Compactor.OnLitter(rows)
	}
	a.compaction.deleted, a.compaction.dropped = nil, nil
}

// tellFlushed reports all keys as deleted once a FLUSHDB is over, and the elements of its keys are removed.
func (a *applier) tellFlushed() {
	if !a.store.CleanDue() && a.compaction.flushdb.takeEnded() {
		a.opts.Compactor.OnRangeDeleted(nil, nil)
	}
}

// Pieces cuts ranges of the store's rows into pieces of about size bytes. It returns none if the
// engine needs no compaction, and ErrClosed if the replica is closed.
func (a *applier) Pieces(rows []engine.Range, size uint64) (all []engine.Piece, err error) {
	err = a.withCompacter(func(c engine.Compacter) error {
		for _, r := range rows {
			pieces, err := c.Pieces(r, size)
			if err != nil {
				return err
			}
			all = append(all, pieces...)
		}
		return nil
	})
	return all, err
}

// Compact compacts a range of the store's rows. It holds up neither Close nor the installation of a
// snapshot: it returns ErrClosed after the first, and continues with the new store after the second.
// Only one goroutine at a time may call it.
func (a *applier) Compact(ctx context.Context, rows engine.Range) error {
	for {
		err := a.withCompacter(func(c engine.Compacter) error {
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			a.compaction.running.Store(&cancel)
			defer a.compaction.running.Store(nil)
			if a.replacing.Load() {
				return context.Canceled
			}
			return c.Compact(ctx, rows)
		})
		if !errors.Is(err, context.Canceled) || ctx.Err() != nil {
			return err
		}
	}
}

// HoldsLess reports whether the keys and values of all rows that can be read take less than limit bytes.
// It reads at most that much.
func (a *applier) HoldsLess(limit uint64) (less bool, err error) {
	err = a.read(func(*store.Store) error {
		rows, err := a.state.engine.NewIterator(nil, nil)
		if err != nil {
			return err
		}
		defer rows.Close()
		size := uint64(0)
		for rows.First(); rows.Valid() && size < limit && !a.replacing.Load(); rows.Next() {
			size += uint64(len(rows.Key()) + len(rows.Value()))
		}
		less = !rows.Valid() && size < limit
		return rows.Err()
	})
	return less && err == nil, err
}

func (a *applier) withCompacter(f func(engine.Compacter) error) error {
	return a.read(func(*store.Store) error {
		if c, ok := a.state.engine.(engine.Compacter); ok {
			return f(c)
		}
		return nil
	})
}
