package partition

import (
	"context"

	"golang.org/x/sync/semaphore"

	"github.com/zankv/zankv/cluster/command"
)

// LargeWrites bounds the large writes that all partitions of a node have in hand. Every partition
// may have some in flight (window.go), but they share the log, the connections and the processor.
// With many partitions a small write, in whichever partition, would wait for a large one of each,
// and finally nobody would be answered in time. So further large writes wait before their
// partition gets them, first come, first served.
type LargeWrites struct{ room *semaphore.Weighted }

// largeWrites is the bound in bytes: one value of the largest default size. A larger write is in
// hand alone. Each replica writes what all leaders have in hand, so a small write waits for a few
// large ones.
const largeWrites = 8 << 20

// NewLargeWrites returns the bound for the partitions of one node.
func NewLargeWrites() *LargeWrites { return &LargeWrites{room: semaphore.NewWeighted(largeWrites)} }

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
	n := min(largeBytes(reqs), largeWrites)
	if n == 0 || r.opts.LargeWrites == nil {
		r.submit(reqs, done)
		return
	}
	room := r.opts.LargeWrites.room
	leave := func() {
		room.Release(n)
		done()
	}
	if room.TryAcquire(n) {
		r.submit(reqs, leave)
		return
	}
	go func() { // ends before done is called
		ctx, cancel := context.WithTimeout(context.Background(), r.opts.ProposalTimeout/2)
		defer cancel()
		if room.Acquire(ctx, n) != nil {
			refuseLane(reqs, tooMuchText)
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
