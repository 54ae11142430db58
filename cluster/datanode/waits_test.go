package datanode

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/store"
)

// keyOfEach returns a key for each of four partitions.
func keyOfEach() (keys []string) {
	for i := 0; len(keys) < 4; i++ {
		if key := fmt.Sprint("q", i); store.PartitionOfSlot(store.Slot([]byte(key)), 4) == uint32(len(keys)) {
			keys = append(keys, key)
		}
	}
	return keys
}

// TestWaitsOverPartitions has clients on all nodes wait for keys of four partitions, while others fill
// several of them at the same time, waits time out, clients disconnect and leaders change. No item may be
// popped twice, and none may be lost unless its client had gone.
//
//zankv:test system
func TestWaitsOverPartitions(t *testing.T) {
	t.Parallel()
	seed := testkit.Seed(t)
	for name, leaving := range map[string]bool{"staying": false, "leaving": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testkit.Bubble(t, func(t *testing.T) { waitAndPush(t, startCluster(t, 3, 4, 3, 0), seed, leaving) })
		})
	}
}

// waitAndPush lets one client disconnect now and then, if leaving is true.
func waitAndPush(t *testing.T, c *testCluster, seed uint64, leaving bool) {
	queues := keyOfEach()
	var mu sync.Mutex
	popped, left, pushed := map[string]int{}, 0, 0
	stop, end := context.WithCancel(t.Context())
	defer end()
	var consumers, producers sync.WaitGroup
	dial := func(n *testNode) *redis.Client {
		return c.connect(redis.Options{Addr: n.bound, MaxRetries: -1, ContextTimeoutEnabled: true})
	}
	for i := range 9 {
		consumers.Go(func() {
			r := rand.New(rand.NewPCG(seed, uint64(i)))
			for client := dial(c.nodes[i%3]); stop.Err() == nil; {
				keys := slices.Clone(queues)
				r.Shuffle(len(keys), func(a, b int) { keys[a], keys[b] = keys[b], keys[a] })
				ctx, cancel := context.Background(), context.CancelFunc(func() {})
				if leaving && i == 0 {
					ctx, cancel = context.WithTimeout(ctx, time.Duration(1+r.IntN(40))*time.Millisecond)
				}
				line := append(append([]any{"blpop"}, toAny(keys)...), float64(r.IntN(80)+1)/1000)
				if i > 0 && r.IntN(2) == 0 {
					line = append(append([]any{"blmpop", 0.05, 4}, toAny(keys)...), "right", "count", 3)
				}
				reply, err := client.Do(ctx, line...).Slice()
				cancel()
				mu.Lock()
				switch {
				case err == nil:
					items, several := reply[1].([]any)
					if !several {
						items = reply[1:]
					}
					for _, item := range items {
						popped[item.(string)]++
					}
				case errors.Is(err, redis.Nil):
				case leaving && i == 0:
					left++
				default:
					t.Errorf("consumer %d: %v", i, err)
					end()
				}
				mu.Unlock()
			}
		})
	}
	for i := range 3 {
		producers.Go(func() {
			r := rand.New(rand.NewPCG(seed, uint64(100+i)))
			client := dial(c.nodes[i])
			for n := range 80 {
				// Waits time out only while the clock advances. Whole milliseconds make pushes coincide with that.
				time.Sleep(time.Duration(r.IntN(3)*r.IntN(10)) * time.Millisecond)
				_, err := client.TxPipelined(t.Context(), func(p redis.Pipeliner) error {
					for part := range 1 + r.IntN(4) {
						p.RPush(t.Context(), queues[r.IntN(4)], fmt.Sprint(i, "-", n, "-", part))
						mu.Lock()
						pushed++
						mu.Unlock()
					}
					return nil
				})
				if err != nil {
					t.Errorf("producer %d: %v", i, err)
					return
				}
			}
		})
	}
	for i := range 8 {
		time.Sleep(40 * time.Millisecond) // spreads the transfers over the pushes
		id := meta.PartitionID{Namespace: "default", Number: i % 4}
		leader, _ := c.leads(uint32(i % 4))
		to := c.nodes[(slices.Index(c.nodes, leader)+1)%3]
		_, _ = postJSON(t, leader, fmt.Sprintf("/cluster/leader/transfer/%s?to=%d", id, to.id), nil)
	}
	producers.Wait()
	client := dial(c.nodes[0])
	testkit.Eventually(t, "all items are popped", func() bool {
		n, err := client.Exists(t.Context(), queues...).Result()
		return err == nil && n == 0
	})
	end()
	consumers.Wait()
	for item, n := range popped {
		if n != 1 {
			t.Errorf("%s was popped %d times", item, n)
		}
	}
	if lost := pushed - len(popped); lost < 0 || lost > left {
		t.Errorf("%d of %d items are lost; %d times a client left", lost, pushed, left)
	}
	t.Logf("%d pushed, %d popped, %d times a client left", pushed, len(popped), left)
}

func toAny(list []string) (all []any) {
	for _, s := range list {
		all = append(all, s)
	}
	return all
}
