package diff

import "github.com/zankv/zankv/cli/internal/repair/contents"

// Ranges returns into how many ranges Run divides so many keys, if they are spread evenly. It is an
// estimate for showing progress: Run calls Options.Through once for each range.
func Ranges(a, b contents.Side, keys uint64) uint64 {
	least := uint64(min(a.Partitions(), b.Partitions())) // has the most keys in a partition
	return keys/(least*uint64(rangeOf(a.Partitions(), b.Partitions()))) + 1
}
