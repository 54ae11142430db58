package pitr

import (
	"maps"
	"slices"
	"time"
)

// flushSpread is how far apart the partitions may execute one FLUSHDB.
const flushSpread = 10 * time.Second

// flushes has the time of each partition's last deletion of a range, in ns.
type flushes map[uint32]int64

// last returns when the last of them reached its first partition, or the zero time.
func (f flushes) last() time.Time {
	times := slices.Sorted(maps.Values(f))
	for _, t := range times {
		if times[len(times)-1]-t <= int64(flushSpread) {
			return time.Unix(0, t).UTC()
		}
	}
	return time.Time{}
}
