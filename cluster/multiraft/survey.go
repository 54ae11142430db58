package multiraft

import (
	"context"
	"time"

	"go.etcd.io/etcd/raft/v3"
	"go.etcd.io/etcd/raft/v3/tracker"

	"github.com/zankv/zankv/cluster/multiraft/transport"
)

// GroupState is a replica's view of its group at one moment.
type GroupState struct {
	Group uint64
	Leadership
	// Last is the index of the replica's last entry, Commit the highest index that it knows to be
	// committed.
	Last, Commit uint64
	// LeaderCommit is the commit index that the leader told last. If Commit is lower, this replica
	// lacks entries.
	LeaderCommit uint64
	// Rejoining is the result of Group.Rejoining.
	Rejoining bool
	// Led says that a stateless replica has heard from a leader within an election timeout.
	Led bool
	// Followers are the other replicas. Only a leader fills it in.
	Followers []FollowerState
}

// FollowerState is the leader's view of another replica.
type FollowerState struct {
	Replica uint64
	Node    transport.NodeID // 0 if metadata doesn't name the replica
	// Match is the index up to which the replica's log is known to equal the leader's.
	Match uint64
	// CaughtUp says that it has enough entries for HandOver.
	CaughtUp bool
	// Heard is the send time of the newest heartbeat that the replica answered in this term, zero
	// if there is none.
	Heard time.Time
	// Space is how much the replica's node can still write, as it told last.
	Space Space
	// Unfit are the reasons why the replica's node must not lead, as it told last.
	Unfit Unfit
}

// Survey returns the state of all groups, taken in one round of the loop. It returns an error if
// ctx ends first, or if the node has stopped or is stuck.
func (n *Node) Survey(ctx context.Context) ([]GroupState, error) {
	if n.Stuck() {
		return nil, ErrStuck
	}
	done := make(chan []GroupState, 1)
	n.do(nil, func() {
		n.groups.RLock()
		defer n.groups.RUnlock()
		all := make([]GroupState, 0, len(n.groups.byID))
		for _, g := range n.groups.byID {
			all = append(all, g.state())
		}
		done <- all
	})
	select {
	case all := <-done:
		return all, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-n.stopped:
		return nil, ErrStopped
	}
}

func (g *Group) state() GroupState {
	s := GroupState{Group: g.cfg.ID, Leadership: g.known, Last: g.log.LastIndex(), Commit: g.raft.BasicStatus().Commit, LeaderCommit: g.leaderCommit, Rejoining: g.Rejoining()}
	s.Led = g.node.ticks < g.ledUntil
	if !s.Leading {
		return s
	}
	s.Followers = make([]FollowerState, 0, len(g.cfg.Nodes))
	g.raft.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		if id == g.cfg.Replica {
			return
		}
		f := FollowerState{Replica: id, Node: g.cfg.Nodes[id], Match: p.Match}
		f.CaughtUp = !lacksState(&p) && p.Match >= g.changes.commits[1]
		if sent := g.lease.acks[id]; sent > 0 {
			f.Heard = g.node.clock.timeOf(sent)
		}
		if w := g.node.others[f.Node]; w != nil {
			f.Space, f.Unfit = w.space, w.unfit
		}
		s.Followers = append(s.Followers, f)
	})
	return s
}

// ElectionTimeout returns the shortest time that a follower waits for a message from the leader
// before it campaigns.
func (n *Node) ElectionTimeout() time.Duration {
	return n.opts.Tick * time.Duration(n.opts.ElectionTicks)
}

// answers reports whether a replica has answered this leader within an election timeout.
func (g *Group) answers(replica uint64) bool {
	sent := g.lease.acks[replica]
	return sent > 0 && sent > g.node.clock.now()-int64(g.node.ElectionTimeout())
}
