package disk

import (
	"context"
	"time"

	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
)

// Reclaimer frees the disk space that the stores don't need.
type Reclaimer struct {
	Table *replicas.Table
	Space *Space
	// RangeDeleted has a range of a partition's store compacted.
	RangeDeleted func(partition string, start, end []byte)
}

// ReclaimStores has the stores compacted while the disk is full, until ctx ends: each of them at first,
// and then those that change. RocksDB frees deleted rows only in the course of further writes.
//
// A disk at the limit may be full only between two ticks, so a recent shortage counts too.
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
		if changes = nil; !c.Space.fullWithin(compactAfter) {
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
