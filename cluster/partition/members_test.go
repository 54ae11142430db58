package partition

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/multiraft"
)

// running returns the members that run.
func (c *cluster) running() (all []*member) {
	for _, m := range c.members {
		if m.replica != nil {
			all = append(all, m)
		}
	}
	return all
}

// change makes one change of the group on its leader, and repeats it until it is done.
func (c *cluster) change(kind multiraft.ChangeKind, m *member) {
	c.t.Helper()
	testkit.Eventually(c.t, fmt.Sprintf("change %d of member %d is done", kind, m.id), func() bool {
		group := c.leader().replica.Group()
		status, _ := group.Status()
		ctx, cancel := context.WithTimeout(c.t.Context(), 2*time.Second)
		defer cancel()
		_, err := group.Change(ctx, multiraft.Change{Kind: kind, Replica: m.raft, Term: status.Term, Conf: status.ConfIndex})
		if errors.Is(err, multiraft.ErrInvalid) {
			c.t.Fatal(err)
		}
		return err == nil
	})
}

// join starts a member and makes it a voter.
func (c *cluster) join(m *member) {
	c.t.Helper()
	m.start()
	c.change(multiraft.AddLearner, m)
	c.change(multiraft.AddVoter, m)
}

// leave removes a member from the group and deletes its data.
func (c *cluster) leave(m *member) {
	c.t.Helper()
	c.change(multiraft.Remove, m)
	m.shutdown()
	m.wipe()
}

// conf returns the configuration in a member's store, with the position that it belongs to.
func (m *member) conf() (voters, learners []uint64, at event.Position) {
	m.t.Helper()
	state, _ := m.replica.State()
	var conf raftpb.ConfState
	must(m.t, conf.Unmarshal(state.ConfState))
	slices.Sort(conf.Voters)
	return conf.Voters, conf.Learners, state.Applied
}

// An empty replica joins as a learner, votes, and leads. Everything that the first replica had is
// there when it is gone: rows of clients and of the partition itself, the history and the chain. A
// stream from another cluster continues.
func TestPartitionMoves(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newGrowingCluster(t, 1, 2, named("dc-b", nil))
		from, to := c.members[0], c.members[1]
		s := c.sender("dc-a")
		now := time.Now().UnixNano()
		c.do("set", "k", "ours")
		s.sent(setBy("k", "theirs", made(now-1e9), made(now-2e9))) // a conflict
		must(t, from.replica.SetConsumer(t.Context(), "kafka", from.applied()))
		to.start()
		if to.replica.Group().Member() {
			t.Error("an empty replica counts as a member")
		}
		c.change(multiraft.AddLearner, to)
		testkit.Eventually(t, "the learner has its snapshot", to.replica.Group().Member)
		c.do("set", "since", "1")
		c.agreeOnRows()
		if voters, learners, at := to.conf(); !slices.Equal(voters, []uint64{1}) || !slices.Equal(learners, []uint64{2}) {
			t.Errorf("at %s the learner's store has voters %v and learners %v", at, voters, learners)
		}
		c.change(multiraft.AddVoter, to)
		c.transfer(to)
		to.equalsTheStoreOf(from)
		c.equal()
		c.leave(from)
		testkit.Eventually(t, "the store has the second member alone", func() bool {
			voters, learners, _ := to.conf()
			return slices.Equal(voters, []uint64{2}) && len(learners) == 0
		})
		s.sent(setBy("z", "theirs", made(now), event.Version{}))
		if got := c.do("get", "z"); got != "$6\r\ntheirs\r\n" {
			t.Errorf("the stream doesn't go on: %q", got)
		}
		if records, _ := to.conflictRows(); len(records) != 1 {
			t.Errorf("%d conflicts are recorded, want 1", len(records))
		}
		if position, _ := to.stands("kafka"); position.IsZero() {
			t.Error("the consumer's position is gone")
		}
		to.crash(func(int) int { return 0 }) // as long ago as possible
		to.start()
		c.do("set", "alone", "1")
		if got := c.do("get", "since"); got != "$1\r\n1\r\n" {
			t.Errorf("a write is gone: %q", got)
		}
	})
}

// A second learner needs a snapshot that knows it. The one that the first learner got is too old.
func TestSnapshotKnowsTheLearner(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newGrowingCluster(t, 1, 3, nil)
		c.do("set", "k", "v")
		for _, m := range c.members[1:] {
			m.start()
			c.change(multiraft.AddLearner, m)
			testkit.Eventually(t, "the learner has its snapshot", m.replica.Group().Member)
		}
		c.equal()
	})
}

// Eight clients work while the group grows from one member to five and shrinks to one that wasn't
// there at first. Meanwhile members crash, restart and are cut off, and the leadership moves.
func TestMembersMoveUnderLoad(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		seed := testkit.Seed(t)
		c := newGrowingCluster(t, 1, 7, func(o *Options) { o.ProposalTimeout = 300 * time.Millisecond })
		h, began := &history{}, time.Now()
		stop := make(chan struct{})
		var clients sync.WaitGroup
		for i := range 8 {
			clients.Go(func() { c.client(h, i, rand.New(rand.NewPCG(seed, uint64(i))), stop) })
		}
		r := rand.New(rand.NewPCG(seed, 99))
		in, spare := slices.Clone(c.members[:1]), slices.Clone(c.members[1:])
		for _, size := range []int{3, 5, 3, 5, 1} {
			for len(in) != size {
				if len(in) < size {
					c.join(spare[0])
					in, spare = append(in, spare[0]), spare[1:]
				} else {
					i := r.IntN(len(in))
					c.leave(in[i])
					in = slices.Delete(in, i, i+1)
				}
				t.Logf("%5d ms: %d members, %s", time.Since(began).Milliseconds(), len(in), c.troubleAmong(in, r))
			}
			c.equal()
		}
		testkit.Eventually(t, "the clients have done something", func() bool {
			h.Lock()
			defer h.Unlock()
			return len(h.operations) >= 200
		})
		close(stop)
		clients.Wait()
		if !porcupine.CheckOperations(linearModel, h.operations) {
			t.Error("not linearizable")
		}
	})
}
