package partition

import (
	"context"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/memory"
)

// LargeWrites bounds the large writes that all partitions of a node have in hand. Every partition
// may have some in flight (write_window.go), but they share the log, the connections and the processor.
// With many partitions a small write, in whichever partition, would wait for a large one of each,
// and finally nobody would be answered in time. So further large writes wait before their
// partition gets them, first come, first served. They also wait for memory for their copies.
type LargeWrites struct {
	room   *semaphore.Weighted
	memory *memory.Guard
}

// largeWrites is the bound in bytes: one value of the largest default size. A larger write is in
// hand alone. Each replica writes what all leaders have in hand, so a small write waits for a few
// large ones.
const largeWrites = 8 << 20

// writeCopies is how often a value is copied on its way: into the event, the raft entry, the log's frame,
// the row, the engine's batch and RocksDB's.
const writeCopies = 6

const noMemoryText = "BUSY the node has no memory for a large write; nothing was changed, try again later"

// NewLargeWrites returns the bound for the partitions of one node. guard may be nil.
func NewLargeWrites(guard *memory.Guard) *LargeWrites {
	return &LargeWrites{room: semaphore.NewWeighted(largeWrites), memory: guard}
}

// await takes n of the room, and waits for so many bytes of memory. If the time passes, it takes nothing,
// and returns the text for the client.
func (l *LargeWrites) await(n, bytes int64, timeout time.Duration) (refusal string) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	if l.room.Acquire(ctx, n) != nil {
		return tooMuchText
	}
	if l.memory.AwaitRoom(ctx, bytes) != nil {
		l.room.Release(n)
		return noMemoryText
	}
	return ""
}

// largeBytes returns the size of the large writes among some requests.
func largeBytes(reqs []*command.Request) (n int64) {
	for _, req := range reqs {
		if isLarge(req) && demands(req)&command.Write != 0 {
			n += int64(size(req))
		}
	}
	return n
}
