package disk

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
	// PinSegments is how many segments a partition may be behind the log's head before it is flushed
	// or rewritten.
	PinSegments = 2
	// A partition is far behind if it lags by 1/FarShare of the log's disk cap.
	FarShare = 4
)

// Repairs are the node's replicas that are rebuilt or rejoin their groups.
type Repairs interface {
	// ReleaseDamaged drops the entries that a damaged replica can do without.
	ReleaseDamaged(group uint64)
	// MaybeRejoined ends the rejoining if all replicas have caught up.
	MaybeRejoined() error
}

// Reclaimer frees the disk space that the log and the stores don't need.
type Reclaimer struct {
	Table   *replicas.Table
	Log     *wal.Log
	Space   *Space
	Repairs Repairs
	// RangeDeleted has a range of a partition's store compacted.
	RangeDeleted func(partition string, start, end []byte)
}

// KeepLog stops quiet partitions from keeping old segments of the log. It flushes their stores, so
// that their old entries aren't needed, and rewrites their few remaining records at the log's head.
// It also notices when the replicas have rejoined.
func (c *Reclaimer) KeepLog(ctx context.Context) error {
	ticker := time.NewTicker(pinEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
		if err := errors.Join(c.Unpin(), c.Repairs.MaybeRejoined()); err != nil {
			return err
		}
	}
}

// Unpin is one round of KeepLog.
func (c *Reclaimer) Unpin() error {
	for _, pin := range c.Log.Pinning() {
		if pin.Behind < PinSegments*c.Space.o.LogSegmentBytes {
			return nil // the list is sorted, the furthest behind first
		}
		if r := c.Table.ReplicaOfGroup(pin.Group); r != nil {
			if err := r.Flush(); err != nil && !partition.IsDamage(err) { // the replica notices damage itself
				return err
			}
			r.Release(pin.Behind >= c.Space.logCap.bytes.Load()/FarShare)
		} else if pin.Behind >= c.Space.logCap.bytes.Load()/FarShare {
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

// ReclaimLog frees the segments above the cap until ctx ends. No write may come that would do it.
func (c *Reclaimer) ReclaimLog(ctx context.Context) error {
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

// ReclaimStores has the stores compacted while the disk is full, until ctx ends: each of them at first,
// and then those that change. RocksDB frees deleted rows only in the course of further writes.
func (c *Reclaimer) ReclaimStores(ctx context.Context) error {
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
		if changes = nil; c.Space.Now() == multiraft.SpaceEnough {
			continue
		}
		changes = map[string]change{}
		for _, r := range c.Table.All {
			if r.Late() {
				continue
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
		}
	}
}
