package disk

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/partition"
	"github.com/zankv/zankv/cluster/partition/logshare"
	"github.com/zankv/zankv/wal"
)

const (
	// shareEvery is the interval at which the log's space is divided, and a log over its cap is compacted.
	// tidyEvery is that of the other work.
	shareEvery, tidyEvery = 500 * time.Millisecond, 10 * time.Second
	// A store is flushed if it needs entries that are flushSegments behind the log's head.
	flushSegments = 2
	// A damaged replica is far behind if it lags by 1/farShare of the log's disk cap.
	farShare = 4
	// After a start, the old segments are read at verifyBytesPerSecond.
	verifyBytesPerSecond = 16 << 20
	// After failedCompactions in a row, the partitions get no shares, so that nothing has to be copied.
	failedCompactions = 10
)

// Repairs are the node's replicas that are rebuilt or rejoin their groups.
type Repairs interface {
	// ReleaseDamaged drops the entries that a damaged replica can do without.
	ReleaseDamaged(group uint64)
	// MaybeRejoined ends the rejoining if all replicas have caught up.
	MaybeRejoined() error
}

// LogKeeper keeps the log within its cap, and quick to recover.
type LogKeeper struct {
	Table   *replicas.Table
	Log     *wal.Log
	Space   *Space
	Repairs Repairs

	failures atomic.Int32 // of the last compactions
}

// Run works until ctx ends. A flush or a compaction may take long, so each duty has its own goroutine.
func (k *LogKeeper) Run(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	every := func(interval time.Duration, do func() error) {
		group.Go(func() (err error) {
			for err == nil && wait.For(ctx, interval) == nil {
				err = do()
			}
			return err
		})
	}
	var rate logshare.RateMeter
	every(shareEvery, func() error {
		k.share(rate.Observe(time.Now(), k.Log.Stats().Bytes))
		return nil
	})
	compacted := time.Now()
	every(shareEvery, func() error {
		if k.Log.Stats().OverCap == 0 && time.Since(compacted) < tidyEvery {
			return nil
		}
		compacted = time.Now()
		return k.compact(ctx)
	})
	every(tidyEvery, func() error { return errors.Join(k.unpin(), k.Repairs.MaybeRejoined()) })
	if wait.For(ctx, tidyEvery) == nil { // the stores open first
		_ = k.Log.Verify(ctx, verifyBytesPerSecond) // it fails only when ctx ends
	}
	return group.Wait()
}

// share divides the log's space among the replicas. Their shares may have to be copied to a side file, one
// segment at a time, so they are small while a segment hardly fits.
func (k *LogKeeper) share(rate float64) {
	var holds []*partition.LogHolds
	var demands []*logshare.Demand
	for _, r := range k.Table.All {
		if d := r.Holds().Demand(); d != nil {
			holds, demands = append(holds, r.Holds()), append(demands, d)
		}
	}
	k.Space.held.Store(logshare.HeldBy(demands))
	log := logshare.Log{Rate: rate}
	segment := k.Space.o.LogSegmentBytes
	if k.failures.Load() < failedCompactions {
		log.Space = max(k.Space.logCap.bytes.Load()-segment, 0)
	}
	if d := k.Space.LogDisk(); d.Size > 0 && int64(d.Free) < 2*segment {
		log.Space = min(log.Space, max(int64(d.Free)/2, segment/4))
	}
	shares := logshare.Divide(log, demands)
	for i, h := range holds {
		h.Grant(&shares[i])
	}
}

// compact frees old segments. It fails only if the log is poisoned.
func (k *LogKeeper) compact(ctx context.Context) error {
	if err := k.Log.Compact(ctx); err == nil {
		k.failures.Store(0)
	} else if ctx.Err() == nil && k.failures.Add(1) == 1 {
		k.Space.o.Logger.Warn("old entries of the log can't be moved; if that lasts, the cap drops them", "error", err)
	}
	return k.Log.Err()
}

// unpin keeps quiet partitions from needing old segments. It flushes their stores, so that a start doesn't
// read those segments. Entries that can't go to a side file, such as uncommitted ones, move to the log's head.
func (k *LogKeeper) unpin() error {
	behind := flushSegments * k.Space.o.LogSegmentBytes
	for _, pin := range k.Log.Pinning() {
		g, flushed := k.Log.Group(pin.Group), uint64(0)
		if r := k.Table.ReplicaOfGroup(pin.Group); r != nil {
			if g.Tail(r.Flushed()).Behind >= behind {
				if err := r.Flush(); err != nil && !partition.IsDamage(err) { // the replica notices damage itself
					return err
				}
			}
			flushed = r.Flushed()
		} else if pin.Behind >= max(behind, k.Space.logCap.bytes.Load()/farShare) {
			k.Repairs.ReleaseDamaged(pin.Group)
		}
		if !pin.Rewritable || g.Stats().MoveIndex <= flushed {
			continue
		}
		err := k.Log.Rewrite(pin.Group)
		if err != nil && !errors.Is(err, wal.ErrTooLarge) && g.Stats().DamagedIndex == 0 {
			return err
		}
	}
	return nil
}
