package datanode

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/meta"
)

// anywhere returns an ordinary client that connects to any node that accepts it, as behind a load
// balancer.
func (c *testCluster) anywhere(first int) *redis.Client {
	var next atomic.Int64
	next.Store(int64(first))
	dial := func(ctx context.Context, _, _ string) (conn net.Conn, err error) {
		for range c.nodes {
			at := c.nodes[int(next.Add(1)-1)%len(c.nodes)].bound
			if conn, err = c.dial(ctx, at); err == nil {
				return conn, nil
			}
		}
		return nil, err
	}
	// Without an Addr, go-redis looks up "localhost", and a bubble can't use the resolver.
	return c.connect(redis.Options{Addr: c.nodes[0].bound, Dialer: dial})
}

// preferred returns the nodes by id, and for each partition of the namespace the preferred leader.
func (c *testCluster) preferred() (leaders []*testNode) {
	byID := map[meta.NodeID]*testNode{}
	for _, n := range c.nodes {
		byID[n.id] = n
	}
	for _, p := range c.store.View().Namespaces["default"].Partitions {
		leaders = append(leaders, byID[p.Placement.Nodes[0]])
	}
	return leaders
}

// endPromptly stops a node, which must not sit out Options.HandOver. It may wait an election timeout for
// a follower that lags, and a little for its clients.
func (c *testCluster) endPromptly(n *testNode) {
	c.t.Helper()
	testkit.Within(c.t, 2*time.Second, "the stop", func() { n.end(c.t) })
}

// Nodes stop while clients write. No client gets an error, and no write happens twice. The last node
// doesn't wait for others that could lead.
func TestPlannedStop(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startTuned(t, 3, 4, 3, 0, func(o *Options) { o.HandOver = time.Hour })
		var done atomic.Bool
		var writes [6]atomic.Int64
		var clients sync.WaitGroup
		pace := newPace(60)
		defer clients.Wait()
		defer done.Store(true)
		for i := range writes {
			client := c.anywhere(i)
			clients.Go(func() {
				for n := int64(1); !done.Load(); n++ {
					pace.pause()
					if got, err := client.Incr(t.Context(), fmt.Sprint("counter", i)).Result(); err != nil || got != n {
						t.Errorf("client %d, write %d: %d, %v", i, n, got, err)
						return
					}
					writes[i].Store(n)
				}
			})
		}
		goOn := func() {
			t.Helper()
			var from [len(writes)]int64
			for i := range writes {
				from[i] = writes[i].Load()
			}
			for i := range writes {
				testkit.Eventually(t, "clients go on", func() bool {
					return t.Failed() || writes[i].Load() > from[i]+20
				})
			}
		}
		goOn()
		leader, _ := c.leads(0)
		pace.hurry()
		c.endPromptly(leader)
		for i := range uint32(4) { // without an election after the stop
			if !slices.ContainsFunc(c.nodes, func(n *testNode) bool { return n != leader && n.replica("default", i).Leadership().Leading }) {
				t.Errorf("partition %d was led by the stopped node until its end", i)
			}
		}
		goOn()
		done.Store(true)
		clients.Wait()
		for _, n := range c.nodes {
			c.endPromptly(n)
		}
	})
}

// A partition with one replica stays until the node is gone, and nobody waits for another.
func TestStopWithOneReplica(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startTuned(t, 2, 4, 1, 0, func(o *Options) { o.HandOver = time.Hour })
		c.fill(c.nodes[0], 0, 10)
		for _, n := range c.nodes {
			testkit.Within(t, time.Duration(c.electionTicks)*tick, "the stop", func() { n.end(t) })
		}
	})
}

// Clients that wait for an item go on waiting at the next leader.
func TestBlockedClientsOutliveTheLeader(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startTuned(t, 3, 1, 3, 0, func(o *Options) { o.HandOver = time.Hour })
		c.fill(c.nodes[0], 0, 1) // from now on a leader serves
		leader, follower := c.leads(0)
		there, here := boundClient(follower, 3), boundClient(leader, 3)
		popped, cut := make(chan error, 1), make(chan error, 1)
		go func() {
			got, err := there.BLPop(t.Context(), 0, "queue").Result()
			if err == nil && got[1] != "item" {
				err = fmt.Errorf("popped %q", got)
			}
			popped <- err
		}()
		go func() { cut <- here.BLPop(t.Context(), 0, "queue").Err() }()
		testkit.Eventually(t, "both wait", func() bool {
			return follower.front.Stats().Blocked+leader.front.Stats().Blocked == 2
		})
		c.endPromptly(leader)
		var reply redis.Error
		if err := <-cut; err == nil || errors.As(err, &reply) {
			t.Errorf("the client of the stopped node: %v, want a closed connection", err)
		}
		must(t, there.RPush(t.Context(), "queue", "item").Err())
		must(t, <-popped)
	})
}

// Partitions return to their preferred leaders, but not to one that is gone.
func TestPreferredLeaders(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startTuned(t, 3, 4, 3, 0, func(o *Options) { o.HandOver, o.LeaderReturn = time.Hour, 20*time.Millisecond })
		preferred := c.preferred()
		home := func() bool {
			for i, n := range preferred {
				if !n.replica("default", uint32(i)).Leading() {
					return false
				}
			}
			return true
		}
		testkit.Eventually(t, "each partition has its preferred leader", home)
		for _, l := range preferred[0].handover.Leaderships(t.Context()) {
			for _, id := range l.Placement.Nodes[1:] {
				if preferred[0].handover.Ready(&l, id) {
					preferred[0].handover.Transfer(t.Context(), &l, id)
					break
				}
			}
		}
		testkit.Eventually(t, "they return", home)
		c.endPromptly(preferred[0])
		c.fill(preferred[1], 0, 50) // every partition has a leader that stays
	})
}

// After a rolling restart, each node has its partitions within a minute, and no write fails meanwhile. A pause that
// the operator has set still holds.
//
//zankv:test system
func TestLeadersReturnAfterRollingRestart(t *testing.T) {
	for _, pause := range []time.Duration{ReturnInWaves, 10 * time.Second} {
		t.Run(pause.String(), func(t *testing.T) {
			t.Parallel()
			testkit.Bubble(t, func(t *testing.T) {
				const partitions = 60
				c := startTuned(t, 3, partitions, 3, 0, func(o *Options) {
					o.HandOver, o.LeaderReturn, o.Tick = time.Hour, pause, 100*time.Millisecond
				})
				for i, n := range c.nodes {
					n.end(t)
					c.nodes[i] = c.start(n.opts.DataDir, false)
					c.awaitFollowers(partitions)
				}
				strays := func() (count int) {
					for i, n := range c.preferred() {
						if !n.replica("default", uint32(i)).Leading() {
							count++
						}
					}
					return count
				}
				before, client := strays(), boundClient(c.nodes[0], 3)
				for i, began := 0, time.Now(); time.Since(began) < 30*time.Second; i++ {
					if got, err := client.Incr(t.Context(), fmt.Sprint(i)).Result(); err != nil || got != 1 {
						t.Fatalf("write %d: %d, %v", i, got, err)
					}
					time.Sleep(50 * time.Millisecond)
				}
				after := strays()
				if before < partitions/3 || pause == ReturnInWaves && after > 0 || pause > 0 && before-after > 3*3 {
					t.Errorf("%d partitions had another leader than they prefer, after 30 s %d", before, after)
				}
			})
		})
	}
}
