package partition

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"

	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/engine"
)

// load writes, overwrites and deletes random keys.
func (c *cluster) load(r *rand.Rand, n int) {
	c.t.Helper()
	for range n {
		key := fmt.Sprint("k", r.IntN(40))
		switch r.IntN(5) {
		case 0:
			c.do("del", key)
		case 1:
			c.do("append", key, "x")
		case 2:
			c.do("expire", key, "1000")
		default:
			c.do("set", key, fmt.Sprint(r.IntN(1000)))
		}
	}
}

// forget flushes a member's store, and truncates its log up to there.
func (m *member) forget() {
	m.t.Helper()
	must(m.t, m.replica.Flush())
	must(m.t, m.replica.do(m.t.Context(), func() {
		if err := m.replica.retainer.truncate(m.replica.flushed.Load()); err != nil {
			m.t.Error(err)
		}
	}))
}

// behind isolates a follower, and truncates the others' logs beyond the entries that it has.
func (c *cluster) behind(r *rand.Rand) *member {
	c.t.Helper()
	c.load(r, 10)
	m := c.members[int(c.leader().id)%3]
	c.isolate(m, true)
	c.load(r, 60)
	for _, other := range c.members {
		if other != m {
			other.forget()
		}
	}
	return m
}

func seeded(t *testing.T) *rand.Rand {
	seed := testkit.Seed(t)
	return rand.New(rand.NewPCG(seed, 0))
}

// A checkpoint is kept for further followers, but must not keep the space of flushed keys.
func TestFlushRemovesTheCheckpoint(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		c.isolate(c.behind(seeded(t)), false)
		c.equal()
		checkpointsAfter := func(command ...string) []string {
			c.do(command...)
			pause(int(snapshotIdle.Milliseconds() / 10))
			dirs, err := filepath.Glob(filepath.Join(c.leader().dir, "default-0", outPrefix+"*"))
			must(t, err)
			return dirs
		}
		if kept := checkpointsAfter("del", "k1", "k2"); len(kept) != 1 {
			t.Fatalf("after DEL: got the checkpoints %q, want one", kept)
		}
		if kept := checkpointsAfter("flushdb"); len(kept) != 0 {
			t.Errorf("after FLUSHDB: got the checkpoints %q, want none", kept)
		}
	})
}

func TestFellBehindTheLog(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := seeded(t)
		arrived := make(chan struct{})
		arrives := sync.OnceFunc(func() { close(arrived) })
		c := newCluster(t, 3, func(o *Options) {
			open := o.OpenEngine
			o.OpenEngine = func(dir string) (engine.Engine, error) {
				if strings.HasPrefix(filepath.Base(dir), inPrefix) {
					arrives()
				}
				return open(dir)
			}
		})
		m := c.behind(r)
		// the installation waits for the view
		view, err := m.replica.viewAt(t.Context(), event.Position{})
		must(t, err)
		old, watched := m.applied(), m.applied()
		watched.Index += 20
		passed := m.sum(t.Context(), watched)
		m.watching(1)
		c.isolate(m, false)
		answered(t, "the snapshot", arrived)
		for !m.replica.replacing.Load() { // a pause would never end: the replica is about to wait for a mutex
			runtime.Gosched()
		}
		_, err = os.Stat(filepath.Join(m.dir, "default-0", storeNewDir))
		if err != nil {
			t.Error(err)
		}
		if state, err := view.snap.State(); err != nil || state.Applied != old {
			t.Errorf("the view is of %s, want %s (%v)", state.Applied, old, err)
		}
		view.close()
		testkit.Eventually(t, "it is installed", func() bool { return m.applied().Index > old.Index })
		answered(t, "the checksum of a position that the snapshot has passed", passed.done)
		if passed.err == nil || !strings.Contains(passed.err.Error(), ErrPast.Error()) {
			t.Errorf("%v, want ErrPast", passed.err)
		}
		c.load(r, 10)
		c.equal()
		for _, name := range []string{storeNewDir, inPrefix + "1"} {
			if _, err := os.Stat(filepath.Join(m.dir, "default-0", name)); err == nil {
				t.Errorf("%s was left", name)
			}
		}
		m.crash(nil)
		m.start()
		c.load(r, 5)
		c.equal()
		for _, m := range c.members {
			m.equalsTheStoreOf(c.leader())
		}
	})
}

// equalsTheStoreOf compares the state rows of two members. They include the chain, which a snapshot
// must carry.
func (m *member) equalsTheStoreOf(other *member) {
	m.t.Helper()
	var a, b string
	testkit.Eventually(m.t, "both have applied the same", func() bool {
		s, _ := m.replica.State()
		o, _ := other.replica.State()
		a, b = fmt.Sprint(s.History, s.Chain, s.LastEvent, s.Keys, s.Expiring, s.Clock), fmt.Sprint(o.History, o.Chain, o.LastEvent, o.Keys, o.Expiring, o.Clock)
		return s.Applied == o.Applied
	})
	if a != b {
		m.t.Errorf("node %d: %s; node %d: %s", m.id, a, other.id, b)
	}
}

// A member that lost all its files recovers by a snapshot from the next leader.
func TestWipedMember(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := seeded(t)
		c := newCluster(t, 3, nil)
		m := c.behind(r)
		c.isolate(m, false)
		m.shutdown()
		m.wipe()
		m.start()
		// the leader remembers which entries the lost log had acknowledged; a new leader asks
		c.transfer(c.members[6-int(c.leader().id)-int(m.id)-1])
		c.load(r, 10)
		c.equal()
	})
}

// The rename to store.new commits an installation. A crash at any later moment ends with the new
// state, which is ahead of its log.
func TestCrashInTheMiddleOfAnInstallation(t *testing.T) {
	t.Parallel()
	for name, at := range map[string]func(live string) error{
		"before the old state is removed": func(string) error { return nil },
		"the old state is half removed":   func(live string) error { return os.Remove(filepath.Join(live, "state")) },
		"after it is removed":             os.RemoveAll,
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				r := seeded(t)
				c := newCluster(t, 3, nil)
				m := c.behind(r)
				m.shutdown()
				dir := filepath.Join(m.dir, "default-0")
				must(t, os.Mkdir(filepath.Join(dir, inPrefix+"7"), 0o755))
				must(t, os.Mkdir(filepath.Join(dir, outPrefix+"7"), 0o755))
				must(t, c.leader().replica.store.Checkpoint(filepath.Join(dir, storeNewDir)))
				must(t, at(filepath.Join(dir, storeDir)))
				want := c.leader().applied()
				m.start()
				if got := m.applied(); got.Index < want.Index {
					t.Errorf("it starts at %s, want %s: the new state", got, want)
				}
				for _, left := range []string{storeNewDir, inPrefix + "7", outPrefix + "7"} {
					if _, err := os.Stat(filepath.Join(dir, left)); err == nil {
						t.Errorf("%s was left", left)
					}
				}
				c.isolate(m, false)
				c.load(r, 10)
				c.equal()
			})
		})
	}
}

// Files that are damaged, or of another position, are an error, and the state stays.
func TestWrongSnapshotFiles(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		c.do("set", "a", "1")
		m := c.leader()
		at := m.applied()
		for name, test := range map[string]struct {
			meta  raftpb.SnapshotMetadata
			spoil func(dir string)
		}{
			"another index": {raftpb.SnapshotMetadata{Index: at.Index + 1, Term: at.Term}, func(string) {}},
			"another term":  {raftpb.SnapshotMetadata{Index: at.Index, Term: at.Term + 1}, func(string) {}},
			"damaged": {raftpb.SnapshotMetadata{Index: at.Index, Term: at.Term}, func(dir string) {
				path := filepath.Join(dir, "state")
				data, err := os.ReadFile(path)
				must(t, err)
				data[len(data)/2] ^= 1
				must(t, os.WriteFile(path, data, 0o600))
			}},
			"empty": {raftpb.SnapshotMetadata{Index: at.Index, Term: at.Term}, func(dir string) { must(t, os.Remove(filepath.Join(dir, "state"))) }},
		} {
			dir, err := m.replica.IncomingDir()
			must(t, err)
			must(t, m.replica.store.Checkpoint(dir))
			test.spoil(dir)
			if err := m.replica.Install(test.meta, dir); err == nil {
				t.Errorf("%s: it was installed", name)
			}
			if _, err := os.Stat(filepath.Join(m.dir, "default-0", storeNewDir)); err == nil {
				t.Errorf("%s: it has the name that commits it", name)
			}
		}
		if got := c.do("get", "a"); got != "$1\r\n1\r\n" {
			t.Errorf("get: %q", got)
		}
	})
}

// Crashes lose unflushed writes, and the log restores them.
func TestCrashesUnderLoad(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := seeded(t)
		c := newCluster(t, 3, nil)
		for range 6 {
			c.load(r, 15)
			m := c.members[r.IntN(3)]
			if r.IntN(2) == 0 {
				must(t, m.replica.Flush())
				c.load(r, 5)
			}
			m.crash(func(n int) int { return r.IntN(n) })
			m.start()
		}
		c.load(r, 5)
		c.equal()
		for _, m := range c.members {
			m.equalsItsLog()
		}
	})
}
