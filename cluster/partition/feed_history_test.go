package partition

import (
	"path/filepath"
	"sync"
	"testing"

	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/engine/mem"
)

// history waits until all members have the same history, and returns its id and birth.
func (c *cluster) history() (id event.History, born int64) {
	c.t.Helper()
	testkit.Eventually(c.t, "all members have the same history", func() bool {
		leader, _ := c.leader().replica.State()
		id, born = leader.History, leader.Born
		for _, m := range c.members {
			if s, ok := m.replica.State(); !ok || s.History != id || s.Born != born {
				return false
			}
		}
		return true
	})
	if id == 0 {
		c.t.Fatal("a leader serves a partition whose history has no id")
	}
	return id, born
}

// restartWith shuts all members down, calls between for each, and starts them again.
func (c *cluster) restartWith(between func(m *member)) {
	for _, m := range c.members {
		m.shutdown()
	}
	for _, m := range c.members {
		between(m)
	}
	for _, m := range c.members {
		m.start()
	}
}

// The id survives restarts and changes of the leader. A partition that is created again gets
// another one.
func TestHistoryIsTheGroupsForLife(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		first, born := c.history()
		c.do("set", "k", "v")
		if state, _ := c.leader().replica.State(); born <= 0 || born >= state.Clock {
			t.Errorf("it began at %d, and the first write is at %d", born, state.Clock)
		}
		c.restartWith(func(*member) {})
		c.transfer(c.members[2])
		if id, at := c.history(); id != first || at != born {
			t.Errorf("%q of %d after a restart and another leader, want %q of %d", id, at, first, born)
		}
		c.restartWith((*member).wipe)
		if id, _ := c.history(); id == first {
			t.Errorf("%q again after everything was wiped", id)
		}
	})
}

// A follower that lost all its files gets the group's id, from the log or with a snapshot.
func TestWipedFollowerGetsTheGroupsHistory(t *testing.T) {
	t.Parallel()
	for name, truncate := range map[string]bool{"log": false, "snapshot": true} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				c := newCluster(t, 3, nil)
				want, _ := c.history()
				c.do("set", "k", "v")
				m := c.members[int(c.leader().id)%3]
				m.shutdown()
				m.wipe()
				if truncate {
					for _, other := range c.members {
						if other != m {
							other.forget()
						}
					}
				}
				m.start()
				if id, _ := c.history(); id != want {
					t.Errorf("%q, want %q, which the others had", id, want)
				}
				c.equal()
			})
		})
	}
}

// A store of an older program gets an id from its first leader, with birth 0: it has everything
// from the beginning.
func TestStoreWithoutAHistory(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		c.do("set", "k", "v")
		c.equal()
		for _, m := range c.members {
			must(t, m.replica.Flush()) // else the log brings the id back
		}
		c.restartWith(func(m *member) {
			e, err := mem.Open(filepath.Join(m.dir, "default-0", storeDir), mem.Options{})
			must(t, err)
			var b engine.Batch
			b.Delete([]byte{0x01, 0x10, byte(event.OwnHistory)})
			must(t, e.Write(&b))
			must(t, e.Flush())
			must(t, e.Close())
		})
		if _, born := c.history(); born != 0 {
			t.Errorf("it began at %d, want 0", born)
		}
		if got := c.do("get", "k"); got != "$1\r\nv\r\n" {
			t.Errorf("get: %q", got)
		}
		c.equal()
	})
}

// carriesHistory reports whether a message has an entry that begins a history.
func carriesHistory(msg *raftpb.Message) bool {
	for i := range msg.Entries {
		var ev event.Event
		if e := &msg.Entries[i]; len(e.Data) == 0 || event.Decode(e.Data, &ev) != nil {
			continue
		}
		for _, o := range ev.Own {
			if o.Kind == event.OwnHistory {
				return true
			}
		}
	}
	return false
}

// firstOfALeader is the index of the empty entry with which a group's first leader begins its term.
const firstOfALeader = 2

// Leaders are deposed repeatedly while they propose the history's id. Their proposals reach some
// members, but the answers are lost. So the next leader may have an uncommitted id in its log. Only
// one id may result.
func TestLeadersChangeWhileAHistoryBegins(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := seeded(t)
		c := newCluster(t, 3, nil)
		for range 3 {
			var mu sync.Mutex
			lose := func(msg *raftpb.Message) bool {
				mu.Lock()
				defer mu.Unlock()
				return carriesHistory(msg) && r.IntN(2) == 0 || msg.Type == raftpb.MsgAppResp && !msg.Reject && msg.Index > firstOfALeader
			}
			c.lose.Store(&lose)
			c.restartWith((*member).wipe)
			for range 3 {
				c.depose()
			}
			c.lose.Store(nil)
			id, _ := c.history()
			if began := c.leader().begun(); len(began) != 1 || began[0] != id {
				t.Errorf("the log begins histories %v, the stores have %s", began, id)
			}
			c.do("set", "k", "v")
			c.equal()
		}
	})
}

// depose isolates the current leader until another member leads, whether that one serves or not.
func (c *cluster) depose() {
	c.t.Helper()
	leads := func(not *member) (found *member) {
		for _, m := range c.members {
			if m != not && m.replica.Leadership().Leading {
				found = m
			}
		}
		return found
	}
	var old *member
	testkit.Eventually(c.t, "somebody leads", func() bool {
		old = leads(nil)
		return old != nil
	})
	c.isolate(old, true)
	testkit.Eventually(c.t, "another one leads", func() bool { return leads(old) != nil })
	c.isolate(old, false)
}

// begun returns the histories that the member's log begins, without rejected entries.
func (m *member) begun() (all []event.History) {
	m.t.Helper()
	state, _ := m.replica.State()
	reader := m.replica.NewLogReader(m.replica.FirstIndex())
	defer reader.Close()
	for {
		entries, err := reader.Next(state.Applied.Index)
		must(m.t, err)
		if len(entries) == 0 {
			return all
		}
		for i := range entries {
			var ev event.Event
			if e := &entries[i]; len(e.Data) == 0 || event.Decode(e.Data, &ev) != nil || ev.Term != e.Term {
				continue
			}
			for _, o := range ev.Own {
				if o.Kind == event.OwnHistory {
					all = append(all, historyOf(o))
				}
			}
		}
	}
}

func historyOf(o event.OwnChange) (id event.History) {
	for i, b := range o.Value[1:9] {
		id |= event.History(b) << (8 * i)
	}
	return id
}
