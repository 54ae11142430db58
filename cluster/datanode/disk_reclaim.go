package datanode

import (
	"context"
	"errors"
	"time"

	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/multiraft"
	"github.com/zankv/zankv/cluster/partition"
	"github.com/zankv/zankv/wal"
)

const (
	// pinEvery is the interval at which the log is checked for quiet partitions that keep old
	// segments.
	pinEvery = 10 * time.Second
	// pinSegments is how many segments a partition may be behind the log's head before it is flushed
	// or rewritten.
	pinSegments = 2
	// A partition is far behind if it lags by 1/farShare of the log's disk cap.
	farShare = 4
)

// Repairs are the node's replicas that are rebuilt or rejoin their groups.
type Repairs interface {
	// ReleaseDamaged drops the entries that a damaged replica can do without.
	ReleaseDamaged(group uint64)
	// MaybeRejoined ends the rejoining if all replicas have caught up.
	MaybeRejoined() error
}

// reclaimer frees the disk space that the log and the stores don't need.
type reclaimer struct {
	Table   *replicas.Table
	Log     *wal.Log
	Space   *space
	Repairs Repairs
	// RangeDeleted has a range of a partition's store compacted.
	RangeDeleted func(partition string, start, end []byte)
}

// keepLog stops quiet partitions from keeping old segments of the log. It flushes their stores, so
// that their old entries aren't needed, and rewrites their few remaining records at the log's head.
// It also notices when the replicas have rejoined.
func (c *reclaimer) keepLog(ctx context.Context) error {
	ticker := time.NewTicker(pinEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
		if err := errors.Join(c.unpin(), c.Repairs.MaybeRejoined()); err != nil {
			return err
		}
	}
}

func (c *reclaimer) unpin() error {
	for _, pin := range c.Log.Pinning() {
		if pin.Behind < pinSegments*c.Space.o.LogSegmentBytes {
			return nil // the list is sorted, the furthest behind first
		}
		if r := c.Table.ReplicaOfGroup(pin.Group); r != nil {
			if err := r.Flush(); err != nil && !partition.IsDamage(err) { // the replica notices damage itself
				return err
			}
			r.Release(pin.Behind >= c.Space.logCap.bytes.Load()/farShare)
		} else if pin.Behind >= c.Space.logCap.bytes.Load()/farShare {
			c.Repairs.ReleaseDamaged(pin.Group)
		}
		if !pin.Rewritable {
			continue
		}
		// the partition isn't quiet any more
		if err := c.Log.Rewrite(pin.Group); err != nil && !errors.Is(err, wal.ErrTooLarge) {
			return err
		}
	}
	return nil
}

// reclaimLog frees the segments above the cap until ctx ends. No write may come that would do it.
func (c *reclaimer) reclaimLog(ctx context.Context) error {
	ticker := time.NewTicker(reclaimEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
		if c.Log.Stats().OverCap == 0 {
			continue
		}
		if err := c.Log.Reclaim(); err != nil {
			return err
		}
	}
}

// reclaimStores has the stores compacted while the disk is full, until ctx ends: each of them at first,
// and then those that change. RocksDB frees deleted rows only in the course of further writes.
func (c *reclaimer) reclaimStores(ctx context.Context) error {
	type change struct {
		index uint64
		at    time.Time
	}
	var changes map[string]change
	ticker := time.NewTicker(compactEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
		before := changes
		if changes = nil; c.Space.now() == multiraft.SpaceEnough {
			continue
		}
		changes = map[string]change{}
		c.Table.Each(func(_ *replicas.Namespace, r *partition.Replica) bool {
			if r.Late() {
				return true
			}
			state, _ := r.State()
			last, known := before[r.Name()]
			if !known {
				last = change{index: state.LastEvent.Index}
			} else if last.index != state.LastEvent.Index {
				last = change{index: state.LastEvent.Index, at: time.Now()}
			}
			if changes[r.Name()] = last; !known || time.Since(last.at) < compactAfter {
				c.RangeDeleted(r.Name(), nil, nil)
			}
			return true
		})
	}
}
