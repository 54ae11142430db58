package placedriver

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/meta"
)

// silence lets a node not answer any more, and hands its leaderships to other replicas. 0 lets all
// nodes answer again.
func (w *world) silence(node meta.NodeID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if node == 0 {
		clear(w.silent)
		return
	}
	w.silent[node] = true
	for _, g := range w.groups {
		for _, r := range g.voters {
			if g.node[g.leader] == node && len(g.voters) > 2 && !w.silent[g.node[r]] && g.match[r] >= committed {
				g.leader, g.term = r, g.term+1
			}
		}
	}
}

// TestChaos asks for changes in any order while nodes fall silent and drivers are deposed. The world
// checks each change of a group. In the end everything must be as wanted.
//
//zankv:test system
func TestChaos(t *testing.T) {
	seed := testkit.Seed(t)
	for round := range testkit.Rounds(t, 24) {
		t.Run(fmt.Sprint("round ", round), func(t *testing.T) {
			t.Parallel()
			testkit.Bubble(t, func(t *testing.T) {
				random := rand.New(rand.NewPCG(seed, uint64(round)))
				w, store := newMemWorld(t, 6, 4, 3)
				w.least = 3
				w.delay = delays(random.Uint64())
				a, _ := w.drive(store.Drivers(), store, nil)
				b, _ := w.drive(store.Drivers(), store, nil)
				for range 25 {
					node := 1 + random.IntN(6)
					switch random.IntN(7) {
					case 0, 1:
						w.silence(0)
						w.silence(meta.NodeID(node))
					case 2:
						w.silence(0)
					case 3:
						store.Drivers().Depose()
					case 4:
						w.command("POST", fmt.Sprintf("/cluster/node/remove?remove_node=%d", node), a, b)
					case 5:
						w.command("POST", fmt.Sprintf("/cluster/node/remove?remove_node=%d&restore=true", node), a, b)
					case 6:
						w.command("POST", fmt.Sprintf("/cluster/namespace/meta/update?namespace=default&replicator=%d", 3+2*random.IntN(2)), a, b)
					}
					w.progressed(random.IntN(3))
				}
				w.silence(0)
				for node := 1; node <= 6; node++ {
					w.command("POST", fmt.Sprintf("/cluster/node/remove?remove_node=%d&restore=%t", node, node != 6), a, b)
				}
				w.command("POST", "/cluster/namespace/meta/update?namespace=default&replicator=5", a, b)
				w.await(1, 2, 3, 4, 5)
			})
		})
	}
}

// delays returns random times on the network. Without them, no fault would fall between a driver's
// look at a group and its change.
func delays(seed uint64) func() time.Duration {
	var mu sync.Mutex
	random := rand.New(rand.NewPCG(seed, 0))
	return func() time.Duration {
		mu.Lock()
		defer mu.Unlock()
		return time.Duration(random.Int64N(int64(3 * time.Millisecond)))
	}
}

// progressed waits until groups have changed n more times, or until the drivers have looked at the
// cluster often enough to know that nothing is to be done. It returns the number of all changes.
func (w *world) progressed(n int) (changes int) {
	w.mu.Lock()
	until, looks := w.changes+n, w.looks+60
	w.mu.Unlock()
	testkit.Eventually(w.t, "changes or looks", func() bool {
		w.mu.Lock()
		defer w.mu.Unlock()
		changes = w.changes
		return changes >= until || w.looks >= looks
	})
	return changes
}
