package partition

import (
	"sync"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// changes collects the keys that OnChange reports.
type changes struct{ keys sync.Map }

type change struct {
	replica uint64
	key     string // "" for all keys
}

func (c *changes) collect(o *Options) {
	replica := o.Replica
	observe(o).tracked = true
	observe(o).onChange = func(keys [][]byte) {
		if keys == nil {
			keys = [][]byte{nil}
		}
		for _, key := range keys {
			c.keys.Store(change{replica, string(key)}, true)
		}
	}
}

func (c *changes) told(m *member, key string) bool {
	_, ok := c.keys.Load(change{m.raft, key})
	return ok
}

// TestReplacedStateChangesAllKeys checks that a snapshot and Close are reported as changes of all
// keys.
func TestReplacedStateChangesAllKeys(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var heard changes
		c := newCluster(t, 3, heard.collect)
		m := c.members[int(c.leader().id)%3]
		c.isolate(m, true)
		for range 3 {
			c.do("incr", "n")
		}
		for _, other := range c.members {
			if other != m {
				must(t, other.replica.do(t.Context(), func() { must(t, other.replica.markBase()) }))
				other.forget()
			}
		}
		heard.keys.Clear()
		c.isolate(m, false)
		testkit.Eventually(t, "the snapshot is reported", func() bool { return heard.told(m, "") })
		leader := c.leader()
		if heard.told(leader, "") {
			t.Error("the leader reports all keys, too")
		}
		if leader.shutdown(); !heard.told(leader, "") {
			t.Error("Close isn't reported")
		}
	})
}

// TestOverdueKeysChange checks that each replica reports an expired key that the partition keeps
// for another cluster.
func TestOverdueKeysChange(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var heard changes
		c := newCluster(t, 3, heard.collect)
		c.asLeader("a peer is known", func(r *Replica) error {
			_, err := r.ConfirmPeer(t.Context(), "dc-b", 0)
			return err
		})
		c.do("set", "k", "1", "px", "2000")
		pause(1000)
		heard.keys.Clear()
		pause(int((time.Second + overdueAfter + 2*housekeeping).Milliseconds()))
		for _, m := range c.members {
			if keys, _, _ := m.replica.Size(); keys != 1 || !heard.told(m, "k") {
				t.Errorf("replica %d has %d keys, want 1; has reported it: %t", m.raft, keys, heard.told(m, "k"))
			}
		}
	})
}
