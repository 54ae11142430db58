package placement

import "slices"

// nodesIn returns the nodes in some data centres.
func nodesIn(nodes []node, dcs []string) map[int]bool {
	found := map[int]bool{}
	for n := range nodes {
		if slices.Contains(dcs, nodes[n].Tags[dcTag]) {
			found[n] = true
		}
	}
	return found
}

// lacksLeaderDC reports whether the namespace names data centres for its leaders, and no voter besides
// except is to stay in one of them.
func (p *part) lacksLeaderDC(except int) bool {
	return len(p.space.LeaderDCs) > 0 && !slices.ContainsFunc(p.voters, func(n int) bool {
		return n != except && p.space.suits[n] && p.space.inLeaderDC[n]
	})
}

// lastInLeaderDC reports whether the leader would have to leave the named data centres without a voter.
func (p *part) lastInLeaderDC(n int) bool { return p.space.inLeaderDC[n] && p.lacksLeaderDC(n) }

// worsens reports whether a move would crowd the replicas, or take the last one from the leaders' data
// centres. Even numbers of replicas are worth neither.
func (b *board) worsens(p *part, from, to int) bool {
	return b.crowds(p, from, to) || p.lastInLeaderDC(from) && !p.space.inLeaderDC[to]
}
