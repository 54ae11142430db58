package partition

import (
	"errors"
	"fmt"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/multiraft"
)

// A leadership is handed over while clients write. Each write is answered, or certainly wasn't run.
func TestHandOver(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		done := 0
		for round := range 10 {
			from := c.leader()
			to := c.members[(int(from.id)+round)%3]
			if to == from {
				to = c.members[(int(from.id)+round+1)%3]
			}
			var lanes []chan struct{}
			var reqs []*command.Request
			write := func() {
				req := request("incr", fmt.Sprint("n", len(reqs)%3))
				reqs, lanes = append(reqs, req), append(lanes, from.pending(req))
			}
			for range 20 {
				write()
			}
			asked := make(chan error)
			go func() {
				var err error
				testkit.Eventually(t, "the writes have reached the other", func() bool {
					err = from.replica.HandOver(t.Context(), to.raft)
					return !errors.Is(err, multiraft.ErrNotNow)
				})
				asked <- err
			}()
			for len(reqs) < 100 {
				write()
			}
			if err := <-asked; err != nil {
				t.Fatal(err)
			}
			for i, req := range reqs {
				if <-lanes[i]; req.Outcome == command.Answered {
					done++
				} else if req.Outcome != command.Elsewhere {
					t.Errorf("round %d, write %d: outcome %d", round, i, req.Outcome)
				}
			}
			testkit.Eventually(t, "the other serves", func() bool { return to.replica.Leading() && from.replica.Leadership().Leader == to.raft })
			if err := from.replica.HandOver(t.Context(), to.raft); err != nil {
				t.Errorf("to the replica that leads: %v", err)
			}
			if err := from.replica.HandOver(t.Context(), from.raft); !errors.Is(err, ErrNotLeader) {
				t.Errorf("by a follower: %v", err)
			}
		}
		sum := 0
		for i := range 3 {
			n := 0
			if _, err := fmt.Sscanf(c.do("incrby", fmt.Sprint("n", i), "0"), ":%d", &n); err != nil {
				t.Fatal(err)
			}
			sum += n
		}
		if sum != done {
			t.Errorf("the counters are %d, and %d writes were answered", sum, done)
		}
		c.equal()
	})
}
