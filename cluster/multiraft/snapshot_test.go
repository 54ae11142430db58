package multiraft

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// follower returns a follower that has applied all committed entries.
func (c *cluster) follower() *host {
	c.t.Helper()
	c.commit("before")
	h := c.hosts[c.leader().id%3]
	testkit.Eventually(c.t, "the follower has it", func() bool { return h.machine.has("before") })
	return h
}

// TestSnapshotIsInstalledBeforeTheLogIsReset checks the order of the two steps, and that entries
// continue after the snapshot.
func TestSnapshotIsInstalledBeforeTheLogIsReset(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		h := c.follower()
		c.snapshotFor(h)
		checked := false
		h.machine.mu.Lock()
		h.machine.mu.install = func(meta raftpb.SnapshotMetadata, _ string) error {
			checked = true
			if last := h.log.Group(testGroup).LastIndex(); last >= meta.Index {
				t.Errorf("the log goes up to %d while snapshot %d is being installed", last, meta.Index)
			}
			return nil
		}
		h.machine.mu.Unlock()
		c.isolate(h, false)
		testkit.Eventually(t, "the snapshot is installed", func() bool { return h.machine.installed.Load() == 1 })
		if !checked {
			t.Error("Install wasn't called")
		}
		c.commit("after")
		testkit.Eventually(t, "entries go on after it", func() bool { return h.machine.has("after") })
		if first := h.log.Group(testGroup).FirstIndex(); first < 3 {
			t.Errorf("the log begins at %d", first)
		}
		must(t, h.stop())
		h.start()
		c.commit("after the restart")
		testkit.Eventually(t, "it has it", func() bool { return h.machine.has("after the restart") })
	})
}

// TestCrashBetweenStateAndLog crashes after the state was replaced and before the log was reset.
// The state must win.
func TestCrashBetweenStateAndLog(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		h := c.follower()
		c.snapshotFor(h)
		replaced, dead := make(chan struct{}), make(chan struct{})
		h.machine.mu.Lock()
		h.machine.mu.install = func(meta raftpb.SnapshotMetadata, _ string) error {
			h.machine.mu.Lock()
			h.machine.mu.applied = meta
			h.machine.mu.Unlock()
			close(replaced)
			<-dead // the loop ends before it learns of the installation
			return nil
		}
		h.machine.mu.Unlock()
		c.isolate(h, false)
		<-replaced
		h.cancel()
		<-h.node.Load().stopped
		close(dead)
		must(t, h.stop())
		if h.log.Group(testGroup).LastIndex() >= h.machine.applied() {
			t.Fatal("the log was reset")
		}
		h.machine.mu.Lock()
		h.machine.mu.install = nil
		h.machine.mu.Unlock()
		h.start()
		if got := h.machine.installed.Load(); got != 0 {
			t.Errorf("%d installations were finished, want none", got)
		}
		c.commit("after")
		testkit.Eventually(t, "entries go on after it", func() bool { return h.machine.has("after") })
	})
}

// TestWrongSnapshotFilesAreAnError checks that a node stops if a snapshot's files don't match its
// message.
func TestWrongSnapshotFilesAreAnError(t *testing.T) {
	for name, spoil := range map[string]func(dir string) error{
		"of another position": func(dir string) error {
			return os.WriteFile(filepath.Join(dir, "snapshot"), []byte(`{"Index":1}`), 0o600)
		},
		"missing": func(dir string) error { return os.Remove(filepath.Join(dir, "snapshot")) },
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				c := newCluster(t, 3)
				h := c.follower()
				c.snapshotFor(h)
				h.machine.mu.Lock()
				h.machine.mu.install = func(_ raftpb.SnapshotMetadata, dir string) error { return spoil(dir) }
				h.machine.mu.Unlock()
				last := h.log.Group(testGroup).LastIndex()
				c.isolate(h, false)
				<-h.ended
				if h.err == nil || !strings.Contains(h.err.Error(), "install snapshot") {
					t.Errorf("Run: %v", h.err)
				}
				if got := h.log.Group(testGroup).LastIndex(); got != last {
					t.Errorf("the log ends at %d, want %d: it mustn't be reset", got, last)
				}
				h.cancel()
				h.cancel = nil
				h.group.Store(nil)
				_ = h.log.Close()
			})
		})
	}
}
