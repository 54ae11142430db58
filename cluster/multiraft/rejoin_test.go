package multiraft

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// backup stops a node and copies its disk. restore puts the copy back.
func (h *host) backup() (restore func()) {
	h.t.Helper()
	must(h.t, h.stop())
	h.node.Store(nil)
	saved := filepath.Join(h.t.TempDir(), "wal")
	must(h.t, os.CopyFS(saved, os.DirFS(filepath.Join(h.dir, "wal"))))
	h.machine.mu.Lock()
	applied, entries := h.machine.mu.applied, maps.Clone(h.machine.mu.entries)
	h.machine.mu.Unlock()
	return func() {
		must(h.t, os.RemoveAll(filepath.Join(h.dir, "wal")))
		must(h.t, os.CopyFS(filepath.Join(h.dir, "wal"), os.DirFS(saved)))
		h.machine.mu.Lock()
		h.machine.mu.applied, h.machine.mu.entries = applied, maps.Clone(entries)
		h.machine.mu.Unlock()
	}
}

// halt stops a node, and no more messages reach it.
func (h *host) halt() {
	h.t.Helper()
	must(h.t, h.stop())
	h.node.Store(nil)
}

// older returns a group in which the leader and one follower acknowledged a write, and that
// follower's disk was then replaced by an older copy. The third replica never had the write.
func older(t *testing.T) (c *cluster, leader, restored, third *host) {
	t.Helper()
	c = newCluster(t, 3)
	c.commit("before")
	leader = c.leader()
	restored, third = c.hosts[leader.id%3], c.hosts[(leader.id+1)%3]
	testkit.Eventually(t, "the followers have it", func() bool {
		return restored.machine.has("before") && third.machine.has("before")
	})
	restore := restored.backup()
	restored.start()
	c.write("since the copy")
	testkit.Eventually(t, "the follower has it", func() bool { return restored.machine.has("since the copy") })
	reached := restored.log.Extent().Synced
	testkit.Eventually(t, "the third member has heard how far its log reaches", func() (heard bool) {
		must(t, third.node.Load().wait(func() error { heard = third.node.Load().others[restored.id].saved >= reached; return nil }))
		return heard
	})
	c.isolate(third, true)
	c.write("acknowledged")
	testkit.Eventually(t, "the follower has it", func() bool { return restored.machine.has("acknowledged") })
	restored.halt()
	restore()
	return c, leader, restored, third
}

// neverLeads fails the test if one of the hosts leads within several election timeouts.
func neverLeads(t *testing.T, hosts ...*host) {
	t.Helper()
	during(60, func() {
		for _, h := range hosts {
			if h.machine.leadership().Leading {
				t.Fatalf("node %d leads without the acknowledged write", h.id)
			}
		}
	})
}

// TestOlderCopyElectsNobody stops the leader of a group with a restored follower. The two others
// must not elect a leader without the acknowledged write: the third node remembers how far the
// restored log reached. After the leader is back, all replicas get the write, and the restored one
// becomes a normal replica again.
func TestOlderCopyElectsNobody(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c, leader, restored, third := older(t)
		leader.halt()
		c.isolate(third, false)
		third.halt() // it must remember across a restart
		third.start()
		restored.start()
		neverLeads(t, restored, third)
		if !restored.node.Load().Rejoining() {
			t.Error("it doesn't know that it lost history")
		}
		leader.start()
		testkit.Eventually(t, "all have the write", func() bool {
			return restored.machine.has("acknowledged") && third.machine.has("acknowledged")
		})
		testkit.Eventually(t, "it has rejoined", func() bool { return !restored.node.Load().Rejoining() })
		first := c.leader()
		first.halt()
		c.write("after") // needs the restored replica's vote
		first.start()
		testkit.Eventually(t, "all have that too", func() bool {
			return first.machine.has("after") && restored.machine.has("after") && third.machine.has("after")
		})
	})
}

// TestLeaderTellsOfLostHistory checks that a follower learns of its loss from the leader if no
// other node reports it.
func TestLeaderTellsOfLostHistory(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.commit("before")
		leader := c.leader()
		h := c.hosts[leader.id%3]
		testkit.Eventually(t, "it has it", func() bool { return h.machine.has("before") })
		must(t, h.node.Load().wait(func() error {
			h.group.Load().step(raftpb.Message{
				Type: raftpb.MsgHeartbeat, From: uint64(leader.id), To: uint64(h.id), Term: leader.machine.leadership().Term, Commit: 1000,
			}, "")
			return nil
		}))
		if !h.group.Load().Rejoining() {
			t.Fatal("it goes on as if it had everything")
		}
		testkit.Eventually(t, "it has rejoined", func() bool { return !h.group.Load().Rejoining() })
		c.write("after")
	})
}

// write proposes data until it is committed, through any leader.
func (c *cluster) write(data string) {
	c.t.Helper()
	testkit.Eventually(c.t, data+" is committed", func() bool {
		for _, h := range c.hosts {
			if h.group.Load() == nil {
				continue
			}
			if h.machine.has(data) {
				return true
			}
			if l := h.machine.leadership(); l.Leading && h.machine.idle() {
				h.offer(l.Term, 1000+c.generation.Add(1), data)
			}
		}
		return false
	})
}

// idle reports whether every proposal was taken from the queue.
func (m *machine) idle() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.mu.queue) == 0
}

// wipe deletes a stopped node's disk. The next start knows that and rejoins.
func (h *host) wipe() {
	h.t.Helper()
	must(h.t, os.RemoveAll(filepath.Join(h.dir, "wal")))
	h.machine, h.lost = h.newMachine(), true
}

// TestLostDisk starts a node with an empty disk. It must rejoin its group if the others can elect a
// leader without it, or if the group has two replicas, where the other one has every entry.
func TestLostDisk(t *testing.T) {
	for _, size := range []int{2, 3, 4, 5} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				c := newCluster(t, size)
				c.commit("before")
				h := c.leader() // the leader is the worst node to lose
				for _, other := range c.hosts {
					testkit.Eventually(t, "all have it", func() bool { return other.machine.has("before") })
				}
				h.halt()
				h.wipe()
				h.campaign = true
				h.start()
				testkit.Eventually(t, "it has all", func() bool { return h.machine.has("before") })
				testkit.Eventually(t, "it has rejoined", func() bool { return !h.node.Load().Rejoining() })
				c.write("after")
				testkit.Eventually(t, "it has that too", func() bool { return h.machine.has("after") })
			})
		})
	}
}

// TestLostDiskBesideALearner loses a disk of a group that also has a dead learner. Nobody waits
// for a replica that never votes.
func TestLostDiskBesideALearner(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		for _, size := range []int{2, 3} {
			c := newGrowingCluster(t, size, size+1, nil)
			c.commit("before")
			h := c.leader()
			for _, other := range c.hosts[:size] {
				testkit.Eventually(t, "all have it", func() bool { return other.machine.has("before") })
			}
			h.halt()
			h.wipe()
			h.start()
			must(t, h.node.Load().wait(func() error {
				g := h.group.Load()
				g.cfg.NeverVotes = func(id uint64) bool { return id == uint64(size+1) }
				g.maybeMoveOn()
				return nil
			}))
			testkit.Eventually(t, "it has rejoined", func() bool {
				return h.machine.has("before") && !h.node.Load().Rejoining()
			})
			c.write("after")
		}
	})
}

// TestDisksAreLostOneByOne loses one disk after the other while leaders change. Acknowledged writes
// must survive.
func TestDisksAreLostOneByOne(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		seed := testkit.Seed(t)
		r := rand.New(rand.NewPCG(seed, 0))
		for _, size := range []int{3, 5} {
			c := newCluster(t, size)
			written := 0
			write := func(n int) {
				for range n {
					c.write(fmt.Sprint("write ", written))
					written++
				}
			}
			write(3)
			for range 10 {
				lost, other := c.hosts[r.IntN(size)], c.hosts[r.IntN(size)]
				var restore func()
				if r.IntN(2) == 0 {
					restore = lost.backup()
					lost.start()
				}
				if other != lost && r.IntN(2) == 0 {
					c.isolate(other, true) // keep the last writes on as few replicas as possible
				}
				write(r.IntN(4))
				lost.halt()
				if restore != nil {
					restore()
					lost.lost = true
				} else {
					lost.wipe()
				}
				lost.start()
				time.Sleep(time.Duration(r.IntN(20)) * testTick)
				c.isolate(other, false)
				if third := c.hosts[r.IntN(size)]; third != lost && r.IntN(2) == 0 {
					third.halt()
					third.start()
				}
				write(r.IntN(3))
				testkit.Eventually(t, "it has rejoined", func() bool { return !lost.node.Load().Rejoining() })
				lost.lost = false
			}
			write(1)
			for _, h := range c.hosts {
				for i := range written {
					testkit.Eventually(t, fmt.Sprintf("node %d of %d has write %d", h.id, size, i), func() bool {
						return h.machine.has(fmt.Sprint("write ", i))
					})
				}
			}
			for _, h := range c.hosts {
				h.halt()
			}
		}
	})
}

// remember notes the state of the host's state machine. back makes it the state again, as a crash
// does if nothing was flushed since.
func (h *host) remember() (back func()) {
	h.machine.mu.Lock()
	defer h.machine.mu.Unlock()
	applied, entries := h.machine.mu.applied, maps.Clone(h.machine.mu.entries)
	return func() {
		h.machine.mu.Lock()
		defer h.machine.mu.Unlock()
		h.machine.mu.applied, h.machine.mu.entries = applied, entries
	}
}
