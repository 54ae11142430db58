package partition

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/multiraft"
	"github.com/zankv/zankv/cluster/store"
)

// A replica that keeps only the log joins from a snapshot and follows. It has the same positions
// and the same chain as its leader, and no keys. That stays so when it missed more than the log
// holds.
func TestLogOnly(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var ahead atomic.Int64
		c := newGrowingCluster(t, 1, 3, func(o *Options) {
			o.LogOnly = func(replica uint64) bool { return replica == 2 }
			o.Clock = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
			o.Retention = Retention{Age: 1, Bytes: 1, MaxBytes: 1}
		})
		leader, keeper, full := c.members[0], c.members[1], c.members[2]
		write := func(from int) {
			t.Helper()
			for i := range 300 {
				c.do("hset", fmt.Sprint("key", from+i), "f", "v", "g", strings.Repeat("w", 100))
			}
		}
		check := func() {
			t.Helper()
			want, _ := leader.replica.State()
			must(t, keeper.replica.WaitApplied(t.Context(), want.Applied.Index-1))
			got, _ := keeper.replica.State()
			if got.Applied != want.Applied || got.Chain != want.Chain || got.History != want.History || got.LastEvent != want.LastEvent {
				t.Errorf("it is at %+v, the leader at %+v", got, want)
			}
			keeper.withoutKeys()
		}
		write(0)
		full.start()
		c.change(multiraft.AddLearner, full) // its snapshot has keys
		keeper.start()
		c.change(multiraft.AddLearner, keeper)
		testkit.Eventually(t, "it has its snapshot", keeper.replica.Group().Member)
		write(300)
		check()
		if _, err := keeper.replica.OpenState(nil, false); !errors.Is(err, ErrLogOnly) {
			t.Errorf("its state can be read: %v", err)
		}
		last := keeper.replica.Applied()
		keeper.shutdown()
		write(600)
		must(t, leader.replica.Flush())
		testkit.Eventually(t, "the leader's log goes on after what the replica has", func() bool {
			ahead.Add(int64(2 * snapshotIdle)) // a snapshot holds the log for a while after its last use
			leader.look()
			return leader.replica.FirstIndex() > last+1
		})
		keeper.start()
		check()
		testkit.Eventually(t, "the other learner has everything", func() bool { return full.replica.Applied() == leader.replica.Applied() })
		if state, _ := full.replica.State(); state.Keys != 900 {
			t.Errorf("the learner with keys has %d", state.Keys)
		}
	})
}

// A leader of an older release sends a snapshot with keys. The replica drops them.
func TestLogOnlyFromAnOlderLeader(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newGrowingCluster(t, 1, 2, func(o *Options) {
			own := o.Replica
			o.LogOnly = func(replica uint64) bool { return own == 2 && replica == 2 }
		})
		for i := range 10 {
			c.do("set", fmt.Sprint("key", i), "v")
		}
		keeper := c.members[1]
		keeper.start()
		c.change(multiraft.AddLearner, keeper)
		testkit.Eventually(t, "it has its snapshot", keeper.replica.Group().Member)
		c.do("set", "since", "v")
		must(t, keeper.replica.WaitApplied(t.Context(), c.members[0].replica.Applied()-1))
		keeper.withoutKeys()
	})
}

// withoutKeys checks that a replica's store has no keys, and counts none.
func (m *member) withoutKeys() {
	m.t.Helper()
	must(m.t, m.replica.read(func(s *store.Store) error {
		snap := s.Snapshot()
		defer snap.Close()
		w, err := snap.Walk(nil)
		if err != nil {
			return err
		}
		defer w.Close()
		if keys := s.State().Keys; w.Valid() || keys != 0 {
			m.t.Errorf("it has key %q, and counts %d keys", w.Key(), keys)
		}
		return w.Err()
	}))
}
