package placement

import "slices"

// inLeaderDC reports whether a node is in a data centre that the partition's namespace names for its
// leaders.
func (b *board) inLeaderDC(p *part, n int) bool {
	return len(p.space.LeaderDCs) > 0 && slices.Contains(p.space.LeaderDCs, b.nodes[n].Tags[dcTag])
}

// lacksLeaderDC reports whether the namespace names data centres for its leaders, and no voter besides
// except is to stay in one of them.
func (b *board) lacksLeaderDC(p *part, except int) bool {
	return len(p.space.LeaderDCs) > 0 && !slices.ContainsFunc(p.voters, func(n int) bool {
		return n != except && p.space.suits[n] && b.inLeaderDC(p, n)
	})
}

// lastInLeaderDC reports whether the leader would have to leave the named data centres without a voter.
func (b *board) lastInLeaderDC(p *part, n int) bool {
	return b.inLeaderDC(p, n) && b.lacksLeaderDC(p, n)
}

// worsens reports whether a move would crowd the replicas, or take the last one from the leaders' data
// centres. Even numbers of replicas are worth neither.
func (b *board) worsens(p *part, from, to int) bool {
	return b.crowds(p, from, to) || b.lastInLeaderDC(p, from) && !b.inLeaderDC(p, to)
}
