package partition

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/multiraft"
)

// newLateCluster starts a cluster whose stores open only when they are needed, once they have been
// open before.
func newLateCluster(t *testing.T, size int, tune func(*Options)) *cluster {
	t.Helper()
	never := make(chan struct{})
	return newCluster(t, size, func(o *Options) {
		o.StoreTurns = never
		if tune != nil {
			tune(o)
		}
	})
}

// late returns the members whose stores aren't open.
func (c *cluster) late() (all []*member) {
	for _, m := range c.members {
		if m.replica.Late() {
			all = append(all, m)
		}
	}
	return all
}

// After a restart only the leader opens its store. The followers keep the log meanwhile, and open theirs
// when somebody reads them or a turn comes.
func TestFollowersOpenTheirStoresLate(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		turns := make(chan struct{})
		c := newLateCluster(t, 3, func(o *Options) { o.StoreTurns = turns })
		c.load(seeded(t), 20)
		c.restart()
		c.do("set", "after", "1")
		late := c.late()
		if len(late) != 2 {
			t.Fatalf("%d stores aren't open, want those of the followers", len(late))
		}
		req := request("set", "after", "2")
		if late[0].submit(req); req.Leader != c.leader().raft || !late[0].replica.Late() {
			t.Errorf("a follower names replica %d as the leader, want %d, and not to need its store for that", req.Leader, c.leader().raft)
		}
		if s, _ := late[0].replica.State(); s.Applied.IsZero() || late[0].replica.Late() {
			t.Errorf("after the state was read, the store is at %s, want it open", s.Applied)
		}
		turns <- struct{}{}
		testkit.Eventually(t, "the other store is open", func() bool { return len(c.late()) == 0 })
		c.equal()
		for _, m := range c.members {
			m.equalsTheStoreOf(c.leader())
		}
	})
}

// The noted position may be older than the store. Raft then delivers entries that the store has.
func TestStoreIsAheadOfItsNotedPosition(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := seeded(t)
		c := newLateCluster(t, 3, nil)
		c.load(r, 10)
		old := map[*member][]byte{}
		for _, m := range c.members {
			var err error
			old[m], err = os.ReadFile(m.positionFile())
			must(t, err)
		}
		c.load(r, 20)
		c.equal()
		for _, m := range c.members {
			must(t, m.replica.Flush())
		}
		for _, m := range c.members {
			m.shutdown()
			must(t, os.WriteFile(m.positionFile(), old[m], 0o644))
		}
		for _, m := range c.members {
			m.start()
		}
		c.load(r, 10)
		c.equal()
		for _, m := range c.members {
			m.equalsTheStoreOf(c.leader())
		}
	})
}

// A store may be ahead of the entries that raft has reported. The log keeps those that raft has yet to read.
func TestLogKeepsWhatRaftHasNotReported(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newLateCluster(t, 3, func(o *Options) { o.Retention = Retention{Bytes: 1, MaxBytes: 1} })
		c.do("set", "a", "1")
		m := c.members[0]
		old, err := os.ReadFile(m.positionFile())
		must(t, err)
		c.do("set", "a", "2")
		c.equal()
		must(t, m.replica.Flush())
		m.shutdown()
		must(t, os.WriteFile(m.positionFile(), old, 0o644))
		c.isolate(m, true)
		m.start()
		state, _ := m.replica.State()
		must(t, m.replica.Flush())
		m.look()
		if first, reported := m.replica.FirstIndex(), m.replica.Group().Reported(); first > reported+1 || reported >= state.Applied.Index {
			t.Errorf("the log begins with %d, raft has reported %d, and the store is at %s", first, reported, state.Applied)
		}
		c.isolate(m, false)
		c.do("set", "a", "3")
		c.equal()
	})
}

// A snapshot arrives before the store is open.
func TestSnapshotForALateStore(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := seeded(t)
		c := newLateCluster(t, 3, nil)
		m := c.behind(r)
		m.shutdown()
		m.start()
		if !m.replica.Late() {
			t.Error("the store is open")
		}
		c.isolate(m, false)
		c.load(r, 5)
		c.equal()
		m.equalsTheStoreOf(c.leader())
	})
}

// What Open would refuse is found later, and ends the node.
func TestLateStoreWasLost(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		fatal := make(chan error, 1)
		c := newLateCluster(t, 1, func(o *Options) { o.Fatal = func(err error) { fatal <- err } })
		c.do("set", "a", "1")
		m := c.members[0]
		must(t, m.replica.Flush())
		noted, err := os.ReadFile(m.positionFile())
		must(t, err)
		m.shutdown()
		dir := filepath.Dir(m.positionFile())
		must(t, errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o755), os.WriteFile(m.positionFile(), noted, 0o644)))
		m.start()
		if err := <-fatal; !errors.Is(err, multiraft.ErrStateLost) {
			t.Errorf("%v, want ErrStateLost", err)
		}
	})
}

// Without a whole file, the store is opened at once.
func TestNotedPositionIsTorn(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newLateCluster(t, 1, nil)
		c.do("set", "a", "1")
		m := c.members[0]
		m.shutdown()
		whole, err := os.ReadFile(m.positionFile())
		must(t, err)
		stopped := &newReplica(Options{Dir: filepath.Join(m.dir, "default-0")}).applier
		for n := range whole {
			must(t, os.WriteFile(m.positionFile(), whole[:n], 0o644))
			if s, ok := stopped.notedPosition(); ok {
				t.Errorf("%d of %d bytes are taken for %s", n, len(whole), s.Applied)
			}
		}
		m.start()
		if got := c.do("get", "a"); got != "$1\r\n1\r\n" {
			t.Errorf("get: %q", got)
		}
	})
}
