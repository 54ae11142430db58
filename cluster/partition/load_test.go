package partition

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/command"
)

// Fifty connections send pipelines on a few keys. Every lane must be answered, and every increment
// counted once. This fails if an open batch that the replica's goroutine has taken back counts as
// proposed: its lanes and keys are then lost.
func TestLoadAnswersEveryLane(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		const lanes, rounds = 50, 60
		seed := testkit.Seed(t)
		c := newCluster(t, 3, nil)
		m := c.leader()
		var total [4]int
		var mu sync.Mutex
		var clients sync.WaitGroup
		for l := range lanes {
			clients.Go(func() {
				r := rand.New(rand.NewPCG(seed, uint64(l)))
				for range rounds {
					var reqs []*command.Request
					var keys []int
					for range 1 + r.IntN(4) {
						key := r.IntN(len(total))
						keys = append(keys, key)
						reqs = append(reqs, request("incr", fmt.Sprint("n", key)), request("get", fmt.Sprint("own", l, r.IntN(3))))
					}
					done := m.pending(reqs...)
					answered(t, "a lane", done)
					mu.Lock()
					for i, key := range keys {
						if reqs[2*i].Outcome == command.Answered {
							total[key]++
						} else {
							t.Errorf("outcome %d under a leader that stays", reqs[2*i].Outcome)
						}
					}
					mu.Unlock()
				}
			})
		}
		clients.Wait()
		for key, n := range total {
			text := fmt.Sprint(n)
			if got, want := c.do("get", fmt.Sprint("n", key)), fmt.Sprintf("$%d\r\n%s\r\n", len(text), text); got != want {
				t.Errorf("n%d: %q, want %q", key, got, want)
			}
		}
		c.equal()
		must(t, m.replica.do(t.Context(), func() {
			r := m.replica
			if r.flights.count != 0 || r.flights.bytes != 0 || len(r.flights.keys) != 0 || len(r.flights.batches) != 0 || len(r.lead.waiting) != 0 {
				t.Errorf("left over: %d flights of %d bytes, %d keys, %d batches, %d lanes", r.flights.count, r.flights.bytes, len(r.flights.keys), len(r.flights.batches), len(r.lead.waiting))
			}
			if r.box.requests != 0 {
				t.Errorf("left over: %d requests in the mailbox's count", r.box.requests)
			}
		}))
	})
}

// One turn may take the offered batch back more than once. If the raft loop hasn't taken the batch,
// it stays the open one.
func TestTakenBackTwice(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		m := c.leader()
		c.do("set", "a", "1")
		m.stop()
		m.running.Wait() // nobody takes the offered batch
		req := request("set", "a", "2")
		must(t, m.replica.do(t.Context(), func() {
			r := m.replica
			r.lead.evaluateLanes([]*queuedLane{{reqs: []*command.Request{req}}})
			offered := r.proposer.open
			r.proposer.takeBackOffer()
			r.proposer.takeBackOffer()
			if r.proposer.open == nil || r.proposer.open != offered || r.flights.count != 0 || len(r.proposer.offer.closed) != 0 {
				t.Errorf("open %p, want %p; %d flights, want 0", r.proposer.open, offered, r.flights.count)
			}
			r.proposer.offerBatch()
			if r.proposer.offer.open != offered {
				t.Errorf("offered %p, want %p", r.proposer.offer.open, offered)
			}
		}))
	})
}
