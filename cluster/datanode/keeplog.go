package datanode

import (
	"context"
	"errors"
	"time"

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

func (n *Node) replicaOfGroup(id uint64) (found *partition.Replica) {
	n.table.each(func(ns *namespace, r *partition.Replica) bool {
		if ns.meta.GroupID(int(r.Partition())) == id {
			found = r
		}
		return found == nil
	})
	return found
}
