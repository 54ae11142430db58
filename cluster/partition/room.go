package partition

import (
	"context"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/memory"
)

// LargeWrites bounds the large writes that all partitions of a node have in hand. Every partition
// may have some in flight (window.go), but they share the log, the connections and the processor.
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

// Submit evaluates requests in order, and calls done when all have an outcome. It calls done from
// another goroutine, or, if the replica can't accept the requests, before it returns.
func (r *Replica) Submit(reqs []*command.Request, done func()) {
	if readsIndex(reqs) {
		go func() { // ends before done is called
			r.readIndex(reqs[0])
			done()
		}()
		return
	}
	bytes, large := largeBytes(reqs), r.opts.LargeWrites
	if bytes == 0 || large == nil {
		r.submit(reqs, done)
		return
	}
	large.memory.Refresh()
	n := min(bytes, largeWrites)
	leave := func() {
		large.room.Release(n)
		done()
	}
	if large.memory.HasRoom(writeCopies*bytes) && large.room.TryAcquire(n) {
		r.submit(reqs, leave)
		return
	}
	go func() { // ends before done is called
		if refusal := large.await(n, writeCopies*bytes, r.opts.ProposalTimeout/2); refusal != "" {
			refuseLane(reqs, refusal)
			done()
			return
		}
		r.submit(reqs, leave)
	}()
}

// refuseLane answers all requests of a lane with an error text.
func refuseLane(reqs []*command.Request, text string) {
	for _, req := range reqs {
		req.Reply.Error(text)
		req.Outcome = command.Answered
	}
}
