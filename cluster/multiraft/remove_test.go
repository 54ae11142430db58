package multiraft

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/multiraft/transport"
)

// within fails the test if f doesn't return in time.
func within(t *testing.T, what string, f func()) {
	t.Helper()
	done := make(chan struct{})
	go func() { defer close(done); f() }()
	select {
	case <-done:
	case <-time.After(time.Minute):
		t.Fatalf("%s: not within a minute", what)
	}
}

func (m *machine) silence() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.silent = true
}

// TestRemove checks that nothing calls the state machine after Remove has returned, and that every
// pending request to the group gets an answer.
func TestRemove(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.commit("before")
		h := c.leader()
		g, node, term := h.group.Load(), h.node.Load(), h.machine.leadership().Term
		c.isolate(h, true) // so that no quorum confirms the read
		answers := make(chan bool, 2)
		g.ReadIndex(term, func(ok bool) { answers <- ok })
		must(t, node.Remove(testGroup))
		h.machine.silence()
		g.ReadIndex(term, func(ok bool) { answers <- ok })
		within(t, "reads of a removed group", func() {
			for range 2 {
				if <-answers {
					t.Error("a read of a removed group was confirmed")
				}
			}
		})
		within(t, "the status of a removed group", func() {
			if _, ok := g.Status(); ok {
				t.Error("a removed group has a status")
			}
		})
		if g.LeaseValid(term) {
			t.Error("a removed group has a lease")
		}
		g.Wake()
		g.HandOver(2)
		c.isolate(h, false)
		node.Deliver(2, []transport.Message{{Group: testGroup, Message: raftpb.Message{Type: raftpb.MsgHeartbeat, From: 2, To: uint64(h.id), Term: term + 5}}})
		must(t, node.Remove(testGroup))
		must(t, node.wait(func() error { return nil })) // wait for a round of the loop
		if node.Group(testGroup) != nil {
			t.Error("a removed group is found")
		}
		h.group.Store(nil)
		c.leader(h)
	})
}

// snapshotFor cuts a follower off and truncates the others' logs, so that it needs a snapshot.
func (c *cluster) snapshotFor(h *host) {
	c.t.Helper()
	c.isolate(h, true)
	for _, data := range []string{"a", "b", "c"} {
		c.t.Helper()
		leader := c.leader(h)
		leader.offer(leader.machine.leadership().Term, 1000+c.generation.Add(1), data)
		testkit.Eventually(c.t, data, func() bool { return leader.machine.has(data) })
	}
	for _, other := range c.hosts {
		if other != h {
			testkit.Eventually(c.t, "the others have it", func() bool { return other.machine.has("c") })
			must(c.t, other.log.Group(testGroup).Truncate(other.machine.applied()))
		}
	}
}

// TestRemoveWhileASnapshotIsInstalled checks that Remove waits for an installation in progress, and
// that a failure of that installation doesn't end the node.
func TestRemoveWhileASnapshotIsInstalled(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.commit("before")
		leader := c.leader()
		h := c.hosts[leader.id%3] // a follower
		c.snapshotFor(h)
		began, goOn := make(chan struct{}), make(chan struct{})
		h.machine.mu.Lock()
		h.machine.mu.install = func(raftpb.SnapshotMetadata, string) error {
			close(began)
			<-goOn
			return errors.New("the replica is closing")
		}
		h.machine.mu.Unlock()
		c.isolate(h, false)
		<-began
		removed := make(chan struct{})
		go func() {
			must(t, h.node.Load().Remove(testGroup))
			close(removed)
		}()
		testkit.Eventually(t, "the group is gone", func() bool { return h.node.Load().Group(testGroup) == nil })
		synctest.Wait()
		select {
		case <-removed:
			t.Error("Remove returned although Install is being called")
		default:
		}
		close(goOn)
		within(t, "Remove", func() { <-removed })
		h.machine.silence()
		if err := h.node.Load().wait(func() error { return nil }); err != nil {
			t.Fatalf("the node can't go on: %v (%v)", err, h.err)
		}
		h.group.Store(nil)
	})
}

// TestUnwantedSnapshotsAreRemoved checks that the files of a snapshot are deleted if its group was
// removed meanwhile or if no replica needs it.
func TestUnwantedSnapshotsAreRemoved(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.commit("before")
		leader := c.leader()
		h := c.hosts[leader.id%3]
		testkit.Eventually(t, "the follower has it", func() bool { return h.machine.has("before") })
		conf, _ := c.conf()
		arrive := func() string {
			dir := filepath.Join(t.TempDir(), "in")
			must(t, os.MkdirAll(dir, 0o755))
			m := raftpb.Message{Type: raftpb.MsgSnap, From: uint64(leader.id), To: uint64(h.id), Term: leader.machine.leadership().Term,
				Snapshot: raftpb.Snapshot{Metadata: raftpb.SnapshotMetadata{Index: 1, Term: 1, ConfState: conf}}}
			data, err := m.Marshal()
			must(t, err)
			must(t, h.node.Load().DeliverSnapshot(testGroup, data, dir))
			return dir
		}
		dirs := []string{arrive(), arrive(), arrive()}
		held := h.node.Load().wait
		must(t, held(func() error { return nil }))
		testkit.Eventually(t, "old snapshots' folders are gone", func() bool {
			for _, dir := range dirs {
				if _, err := os.Stat(dir); err == nil {
					return false
				}
			}
			return true
		})
		if h.machine.installed.Load() != 0 {
			t.Error("a snapshot that is older than what is committed was installed")
		}
		var late string
		must(t, held(func() error { // the message arrives before the removal and is processed after it
			late = arrive()
			h.group.Load().removed = true
			return nil
		}))
		testkit.Eventually(t, "a removed group's snapshot is gone", func() bool {
			_, err := os.Stat(late)
			return os.IsNotExist(err)
		})
		must(t, held(func() error { h.group.Load().removed = false; return nil }))
	})
}
