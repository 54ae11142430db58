package datanode

import (
	"context"
	"errors"
	"time"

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

// keepLog stops quiet partitions from keeping old segments of the log. It flushes their stores, so
// that their old entries aren't needed, and rewrites their few remaining records at the log's head.
// It also notices when the replicas have rejoined.
func (n *Node) keepLog(ctx context.Context) error {
	ticker := time.NewTicker(pinEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
		if err := errors.Join(n.unpin(), n.maybeRejoined()); err != nil {
			return err
		}
	}
}

func (n *Node) unpin() error {
	for _, pin := range n.log.Pinning() {
		if pin.Behind < pinSegments*n.opts.LogSegmentBytes {
			return nil // the list is sorted, the furthest behind first
		}
		if r := n.replicaOfGroup(pin.Group); r != nil {
			if err := r.Flush(); err != nil && !partition.IsDamage(err) { // the replica notices damage itself
				return err
			}
			r.Release(pin.Behind >= n.logCap.bytes.Load()/farShare)
		} else if pin.Behind >= n.logCap.bytes.Load()/farShare {
			n.releaseDamaged(pin.Group)
		}
		if !pin.Rewritable {
			continue
		}
		// the partition isn't quiet any more
		if err := n.log.Rewrite(pin.Group); err != nil && !errors.Is(err, wal.ErrTooLarge) {
			return err
		}
	}
	return nil
}

// reclaimLog frees the segments above the cap until ctx ends. No write may come that would do it.
func (n *Node) reclaimLog(ctx context.Context) error {
	ticker := time.NewTicker(reclaimEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
		if n.log.Stats().OverCap == 0 {
			continue
		}
		if err := n.log.Reclaim(); err != nil {
			return err
		}
	}
}

// reclaimStores has the stores compacted while the disk is full, until ctx ends: each of them at first,
// and then those that change. RocksDB frees deleted rows only in the course of further writes.
func (n *Node) reclaimStores(ctx context.Context) error {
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
		if changes = nil; n.space.now() == multiraft.SpaceEnough {
			continue
		}
		changes = map[string]change{}
		n.table.each(func(_ *namespace, r *partition.Replica) bool {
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
				n.optimizer.RangeDeleted(r.Name(), nil, nil)
			}
			return true
		})
	}
}
