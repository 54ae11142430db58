package multiraft

import (
	"testing"

	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// atRest reports whether a host leads a group at rest.
func (h *host) atRest() (rests bool) {
	must(h.t, h.node.Load().wait(func() error {
		rests = h.group.Load().rest.beats != nil
		return nil
	}))
	return rests
}

// TestRest lets a group come to rest. Its lease holds, and it takes writes. A follower that was away
// doesn't keep the leader from resting, and gets what it lacks when it is back.
func TestRest(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.commit("before")
		testkit.Eventually(t, "a leader rests, with a lease", func() bool {
			h := c.leader()
			return h.atRest() && h.group.Load().LeaseValid(h.machine.leadership().Term)
		})
		away := c.hosts[c.leader().id%3]
		c.isolate(away, true)
		c.commit("while one is away")
		testkit.Eventually(t, "the leader rests without it", func() bool { return c.leader(away).atRest() })
		c.isolate(away, false)
		testkit.Eventually(t, "the follower has caught up", func() bool {
			return away.machine.has("while one is away")
		})
		testkit.Eventually(t, "the leader rests again", func() bool { return c.leader().atRest() })
	})
}

// TestRestEndsWithoutQuorum cuts a leader at rest off. It steps down, and another one takes over.
func TestRestEndsWithoutQuorum(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.commit("before")
		var old *host
		testkit.Eventually(t, "a leader rests", func() bool { old = c.leader(); return old.atRest() })
		c.isolate(old, true)
		c.leader(old)
		testkit.Eventually(t, "it leads no longer", func() bool { return !old.machine.leadership().Leading })
		c.isolate(old, false)
		c.commit("after")
	})
}

// TestRaftGetsWhatChangesSomething checks which heartbeats and answers don't reach raft.
func TestRaftGetsWhatChangesSomething(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.commit("before")
		follower := func() *host { return c.hosts[c.leader().id%3] }
		testkit.Eventually(t, "a follower is at rest", func() (checked bool) {
			h := follower()
			g := h.group.Load()
			must(t, h.node.Load().wait(func() error {
				commit := g.raft.BasicStatus().Commit
				beat := raftpb.Message{Type: raftpb.MsgHeartbeat, Term: g.known.Term, From: g.known.Leader, To: uint64(h.id), Commit: commit}
				if g.known.Leading || g.rest.counted || !g.takesAtRest(&beat) {
					return nil // not yet
				}
				checked = true
				news, term, other, vote := beat, beat, beat, beat
				news.Commit++
				term.Term++
				other.From = uint64(h.id)
				vote.Type = raftpb.MsgVote
				for what, m := range map[string]raftpb.Message{"a new commit index": news, "a new term": term, "another leader": other, "a vote": vote} {
					if g.takesAtRest(&m) {
						t.Errorf("raft doesn't get %s", what)
					}
				}
				g.tickRaft()
				if g.takesAtRest(&beat) {
					t.Error("raft has counted a tick, and doesn't get the heartbeat that ends its count")
				}
				return nil
			}))
			return checked
		})
	})
}
