package multiraft

import (
	"context"
	"slices"
	"testing"

	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/multiraft/transport"
)

// stalled is a leader that has written the entry at index, and whose log blocks in the sync of the next
// one. No follower has acknowledged either of them, because their logs block, too.
type stalled struct {
	*host
	term, index uint64
	followers   []*host
	resume      map[*host]func() // lets a host's syncs go on
}

func newStalled(leader *host) *stalled {
	return &stalled{host: leader, term: leader.machine.leadership().Term, index: leader.machine.applied() + 1, resume: make(map[*host]func())}
}

// stall returns a stalled leader. first proposes the entry that it has written. Elections take so long
// that none comes in between.
func stall(t *testing.T, size int, first func(leader *host, term uint64)) *stalled {
	c := newGrowingCluster(t, size, size+1, func(o *Options) { o.ElectionTicks = 150 })
	c.commit("before")
	h := c.leader()
	s := newStalled(h)
	for _, other := range c.hosts[:size] {
		if other != h {
			testkit.Eventually(t, "the follower is up to date", func() bool { return other.machine.has("before") })
			s.followers = append(s.followers, other)
		}
	}
	for _, other := range s.followers {
		s.hold(other)
	}
	first(h, s.term)
	testkit.Eventually(t, "the leader has written it", func() bool {
		return h.log.Group(testGroup).LastIndex() == s.index
	})
	s.block()
	return s
}

func (s *stalled) hold(h *host) (entered <-chan struct{}) {
	entered, open := h.fs.holdSyncs()
	s.resume[h] = open
	s.t.Cleanup(s.resume[h])
	return entered
}

// block returns when the leader waits for the sync of another entry.
func (s *stalled) block() {
	var entered <-chan struct{}
	must(s.t, s.node.Load().wait(func() error {
		entered = s.hold(s.host)
		s.offer(s.term, 1<<41, "second")
		return nil
	}))
	<-entered
}

// answer returns a follower's acknowledgement of the entry at index.
func (s *stalled) answer(from *host) raftpb.Message {
	return raftpb.Message{Type: raftpb.MsgAppResp, From: uint64(from.id), To: uint64(s.id), Term: s.term, Index: s.index}
}

// depose puts a message of a later term into the leader's inbox.
func (s *stalled) depose(from *host) {
	m := s.answer(from)
	m.Term++
	s.node.Load().Deliver(from.id, []transport.Message{{Group: testGroup, Message: m}})
}

func proposeFirst(leader *host, term uint64) { leader.offer(term, 1<<40, "first") }

// acknowledge lets a follower go on, and waits until the leader's inbox has its answer to both entries.
func (s *stalled) acknowledge(follower *host) {
	s.resume[follower]()
	n := s.node.Load()
	testkit.Eventually(s.t, "the follower has answered", func() bool {
		n.inbox.Lock()
		defer n.inbox.Unlock()
		return slices.ContainsFunc(n.inbox.msgs, func(in inbound) bool {
			return in.from == follower.id && in.msg.Type == raftpb.MsgAppResp && in.msg.Index > s.index
		})
	})
}

// staysAt checks for some ticks that the leader's state machine gets no entry after index.
func (s *stalled) staysAt(index uint64, when string) {
	s.t.Helper()
	during(5, func() {
		if got := s.machine.applied(); got != index {
			s.t.Fatalf("%s: the state machine has entry %d, want %d", when, got, index)
		}
	})
}

// finish lets all go on. The harness checks that each state machine gets each entry once.
func (s *stalled) finish() {
	for _, resume := range s.resume {
		resume()
	}
	s.c.commit("after")
	for h := range s.resume {
		testkit.Eventually(s.t, "all have the last entry", func() bool { return h.machine.has("after") })
	}
}

// TestCommittedBesideTheLog has five voters, so an entry needs two followers.
func TestCommittedBesideTheLog(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		s := stall(t, 5, proposeFirst)
		s.acknowledge(s.followers[0])
		s.staysAt(s.index-1, "with one follower")
		s.acknowledge(s.followers[1])
		testkit.Eventually(t, "the leader commits it", func() bool { return s.machine.has("first") })
		testkit.Eventually(t, "a follower hears of it", func() bool { return s.followers[0].machine.has("first") })
		s.acknowledge(s.followers[2])
		s.staysAt(s.index, "before the leader has synced the second entry")
		if got := s.group.Load().Reported(); got != s.index-1 {
			t.Errorf("raft has reported %d, want %d", got, s.index-1)
		}
		s.finish()
		if got := s.group.Load().Reported(); got <= s.index {
			t.Errorf("raft has reported %d at the end, want more than %d", got, s.index)
		}
	})
}

// TestOnlyAcknowledgementsCommit gives the leader answers that say nothing about a voter's disk in its term.
func TestOnlyAcknowledgementsCommit(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		s := stall(t, 3, proposeFirst)
		from := s.followers[0]
		for what, spoil := range map[string]func(*raftpb.Message){
			"a refusal":           func(m *raftpb.Message) { m.Reject = true },
			"an earlier term":     func(m *raftpb.Message) { m.Term-- },
			"no member":           func(m *raftpb.Message) { m.From = 4 },
			"for another replica": func(m *raftpb.Message) { m.To = 4 },
		} {
			m := s.answer(from)
			spoil(&m)
			s.node.Load().Deliver(from.id, []transport.Message{{Group: testGroup, Message: m}})
			s.staysAt(s.index-1, what)
		}
		s.finish()
	})
}

func TestNoChangeOfMembersBesideTheLog(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		changed := make(chan error, 1)
		s := stall(t, 3, func(leader *host, term uint64) {
			g := leader.group.Load()
			status, _ := g.Status()
			go func() {
				_, err := g.Change(context.Background(), Change{Kind: AddLearner, Replica: 4, Term: term, Conf: status.ConfIndex})
				changed <- err
			}()
		})
		s.acknowledge(s.followers[0])
		s.staysAt(s.index-1, "with a quorum for the change")
		s.finish()
		must(t, <-changed)
	})
}

// TestDeposedAfterACommitBesideTheLog lets raft see a later term before it sees the answers that have
// committed an entry.
func TestDeposedAfterACommitBesideTheLog(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		s := stall(t, 3, proposeFirst)
		s.depose(s.followers[1])
		s.acknowledge(s.followers[0])
		testkit.Eventually(t, "the leader commits it", func() bool { return s.machine.has("first") })
		s.resume[s.host]()
		testkit.Eventually(t, "it is deposed", func() bool { return s.machine.leadership().Term > s.term })
		s.finish()
		for h := range s.resume {
			if !h.machine.has("first") {
				t.Errorf("node %d lacks the committed entry", h.id)
			}
		}
	})
}

// TestNoEntryOfAnEarlierTermBesideTheLog has a quorum for an entry that the leader has kept from an earlier
// term. A replica with a later entry at that index could still be elected.
func TestNoEntryOfAnEarlierTermBesideTheLog(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newClusterWith(t, 3, func(o *Options) { o.ElectionTicks = 150 })
		c.commit("before")
		c.confirmed()
		h := c.leader()
		s := newStalled(h)
		follower := c.hosts[h.id%3]
		testkit.Eventually(t, "the follower is up to date", func() bool { return follower.machine.has("before") })
		follower.machine.stall.Store(1 << 40) // it takes no entries
		c.isolate(c.hosts[(h.id+1)%3], true)
		proposeFirst(h, s.term)
		testkit.Eventually(t, "the leader has written it", func() bool {
			return h.log.Group(testGroup).LastIndex() == s.index
		})
		s.depose(follower)
		testkit.Eventually(t, "it leads again", func() bool {
			now := h.machine.leadership()
			return now.Leading && now.Term > s.term
		})
		s.term = h.machine.leadership().Term
		s.block()
		h.node.Load().Deliver(follower.id, []transport.Message{{Group: testGroup, Message: s.answer(follower)}})
		s.staysAt(s.index-1, "without a quorum for an entry of its own term")
	})
}
