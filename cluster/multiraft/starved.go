package multiraft

import "sync/atomic"

// A follower may hear its leader, and get no entries: its answers are lost, its disk is full, or it waits for a
// snapshot. It knows a leader all the while, so its readers would take the end of its log for the partition's.

// starvedAfter is the number of election timeouts for which the log of such a follower must stand still.
const starvedAfter = 2

// starvation watches whether a follower's commit index keeps up with its leader's.
type starvation struct {
	commit  uint64 // the follower's, since the tick since
	since   int
	starved atomic.Bool
}

// checkStarved is called for each heartbeat. commit is the index up to which it lets this replica commit, and
// leaders the leader's own.
func (g *Group) checkStarved(commit, leaders uint64) {
	s := &g.starvation
	if commit >= leaders || commit != s.commit {
		s.commit, s.since = commit, g.node.ticks
	}
	s.starved.Store(g.node.ticks-s.since >= starvedAfter*g.node.opts.ElectionTicks)
}

// Starved reports whether the leader's last heartbeats show entries that this replica lacks, and no progress of it.
// It means nothing while the replica leads. Any goroutine may call it.
func (g *Group) Starved() bool { return g.starvation.starved.Load() }
