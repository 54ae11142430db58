package store

import (
	"math/bits"
	"slices"
	"sort"
	"sync"

	"github.com/zankv/zankv/cluster/engine"
)

// blocks cuts the element rows of a large collection into runs, and counts the rows of each. That finds the row
// with a given index by one seek and a short skip, for about a byte of memory per row.
//
// Unlike a ranking, blocks have no versions: a reader's snapshot may be some commits older than the counts. So
// they serve only random draws, which check what they find.
//
// The goroutine that applies changes them, and any goroutine may call find.
type blocks struct {
	mu     sync.RWMutex
	starts []string // the least subkey that each block may have; the first is ""
	counts []int64
	sums   []int64 // a Fenwick tree of counts
	total  int64

	crowded []string // starts of the blocks that have outgrown mostBlockRows
	emptied int      // blocks that have become empty since the last tend
}

const (
	blockRows     = 64
	mostBlockRows = 4 * blockRows
	// blockBytes is the memory that a block takes besides its subkey.
	blockBytes = 48
	// splitRows bounds the rows that one call of tend reads.
	splitRows = 1 << 16
)

// load appends the block that begins at an iterator's row, and moves the iterator behind it. It returns the memory
// that this takes.
func (b *blocks) load(it engine.Iterator, prefix []byte) (bytes int64) {
	start := ""
	if len(b.starts) > 0 {
		start = string(it.Key()[len(prefix):])
	}
	b.starts, b.counts = append(b.starts, start), append(b.counts, it.Skip(blockRows, nil))
	return int64(len(start)) + blockBytes
}

// sum builds the tree of sums. The caller holds the lock, unless nobody else knows the blocks yet.
func (b *blocks) sum() {
	b.sums, b.total = append(b.sums[:0], b.counts...), 0
	for i, count := range b.counts {
		if b.total += count; i|(i+1) < len(b.sums) {
			b.sums[i|(i+1)] += b.sums[i]
		}
	}
}

// of returns the block of a subkey.
func (b *blocks) of(sub string) int {
	return sort.Search(len(b.starts), func(i int) bool { return b.starts[i] > sub }) - 1
}

// apply counts the rows that have come or gone.
func (b *blocks) apply(changes []rankChange) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, c := range changes {
		if c.delta == 0 {
			continue
		}
		at := b.of(c.row)
		b.counts[at] += int64(c.delta)
		b.total += int64(c.delta)
		for i := at; i < len(b.sums); i |= i + 1 {
			b.sums[i] += int64(c.delta)
		}
		if b.counts[at] == 0 {
			b.emptied++
		} else if c.delta > 0 && b.counts[at] == mostBlockRows+1 {
			b.crowded = append(b.crowded, b.starts[at])
		}
	}
}

// find draws an index below the number of rows plus extra. If that is a row's, find returns the start of its
// block and the rows before it there. Otherwise skip is the index among the extra ones, and counted is false.
func (b *blocks) find(below func(n uint64) uint64, extra int) (start string, skip int64, counted bool) {
	b.mu.RLock()
	defer b.mu.RUnlock()
	if skip = int64(below(uint64(max(b.total+int64(extra), 1)))); skip >= b.total {
		return "", skip - b.total, false
	}
	at := 0
	for step := 1 << bits.Len(uint(len(b.sums))); step > 0; step >>= 1 {
		if next := at + step; next <= len(b.sums) && b.sums[next-1] <= skip {
			at, skip = next, skip-b.sums[next-1]
		}
	}
	return b.starts[at], skip, true
}

// tend splits crowded blocks, and drops empty ones. It returns the change of memory. from must have exactly the
// counted rows, under prefix.
func (b *blocks) tend(from engine.Reader, prefix string) (bytes int64) {
	if len(b.crowded) == 0 && b.emptied <= len(b.counts)/4 {
		return 0
	}
	var starts []string
	var counts []int64
	b.crowded, b.emptied = nil, 0
	budget := int64(splitRows)
	for i, start := range b.starts {
		count := b.counts[i]
		if count == 0 && i > 0 {
			bytes -= int64(len(start)) + blockBytes
			continue
		}
		if count > mostBlockRows && budget > 0 {
			seen := int64(0)
			// After an error the rest stays one block, which is only slow.
			_ = scan(from, []byte(prefix+start), prefixEnd(nil, []byte(prefix)), func(key, _ []byte) (bool, error) {
				if budget--; seen == blockRows {
					starts, counts = append(starts, start), append(counts, blockRows)
					start, count, seen = string(key[len(prefix):]), count-blockRows, 0
					bytes += int64(len(start)) + blockBytes
				}
				seen++
				return count > 2*blockRows && budget > 0, nil
			})
		}
		if count > mostBlockRows {
			b.crowded = append(b.crowded, start)
		}
		starts, counts = append(starts, start), append(counts, count)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.starts, b.counts = slices.Clip(starts), slices.Clip(counts)
	b.sum()
	return bytes
}
