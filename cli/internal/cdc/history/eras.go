package history

import (
	"context"
	"errors"
	"io/fs"
	"math"
	"slices"

	"github.com/zankv/zankv/cdc/archive"
	"github.com/zankv/zankv/cdc/event"
)

// era is the part of an archive in which the key stays in one partition's directory. Its indexes are in [from, until).
type era struct {
	partition   uint32
	from, until uint64
}

// growths lists each time that the namespace got more partitions, as its archive has it, oldest first.
type growths []archive.Growth

// readGrowths reads the notes of partition 0, which is there before and after each growth.
func readGrowths(ctx context.Context, c *Config) (growths, error) {
	in, err := archive.Open(c.Archive, c.Feed.Namespace, 0, archive.ReadOptions{Cluster: c.Cluster})
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return in.Growths(ctx)
}

// eras returns the key's eras, oldest first.
func (gs growths) eras(c *Config) []era {
	all := []era{{partition: c.Feed.Partition, until: math.MaxUint64}}
	for _, g := range slices.Backward(gs) {
		if parent := c.PartitionAmong(g.From); parent != all[0].partition {
			all[0].from = g.Start.Index
			all = slices.Insert(all, 0, era{partition: parent, until: g.Start.Index})
		}
	}
	return all
}

// between returns the growth that separates two positions, or nil.
func (gs growths) between(before, after event.Position) *archive.Growth {
	for i := range gs {
		if start := gs[i].Start.Index; before.Index < start && start <= after.Index {
			return &gs[i]
		}
	}
	return nil
}

// startAt reports whether new partitions begin at a position. A snapshot there replaces no changes.
func (gs growths) startAt(p event.Position) bool {
	return slices.ContainsFunc(gs, func(g archive.Growth) bool { return g.Start == p })
}
