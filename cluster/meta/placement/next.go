package placement

import (
	"cmp"
	"slices"
)

// Next returns the steps to begin, the most urgent first. Together with the running ones they
// respect the limits, and there is at most one for each partition. The steps don't depend on each
// other: any of them may fail, or be left out.
func Next(p *Picture, limits Limits) []Step {
	pl := newPlanner(p, limits)
	pl.mend()
	if pl.suspended() != "" || pl.unsettled {
		return pl.steps
	}
	spreading := pl.spread()
	if pl.Settings.Balancing && !pl.broken() {
		pl.balance(spreading)
	}
	return pl.steps
}

// suspended returns the reason why nothing is planned that wasn't asked for, or "".
func (b *board) suspended() string {
	live := 0
	for i := range b.nodes {
		if b.nodes[i].live {
			live++
		}
	}
	switch gone := b.Settings.StableNodes - live; {
	case b.Settings.Upgrading:
		return "the cluster is being upgraded"
	case gone > 0 && 2*gone >= b.Settings.StableNodes:
		return "half of the nodes or more are down"
	default:
		return ""
	}
}

// broken reports whether something isn't well that may need the nodes' attention soon: a node is
// away, and its replicas aren't rebuilt yet, or a partition has no quorum.
func (b *board) broken() bool {
	for i := range b.nodes {
		if n := &b.nodes[i]; !n.live && (!n.gone || b.replicas.total.count[i] > 0) {
			return true
		}
	}
	for i := range b.parts {
		if p := &b.parts[i]; len(p.Lost) > 0 || p.step == nil && !b.canChange(p) {
			return true
		}
	}
	return false
}

// need is the most urgent thing that has to change about a partition.
type need struct {
	part  *part
	cause Cause
	node  int // the node whose replica has to go, or none
	order int // the most urgent need has the lowest
}

// need returns what the partition needs, except for spread and balance. Repairs count only if
// repair is true.
func (b *board) need(p *part, repair bool) (need, bool) {
	for _, n := range p.joining {
		if !p.space.suits[n] {
			return need{part: p, cause: Count, node: n}, true
		}
	}
	if len(p.Lost) > 0 && (repair || len(p.voters) > p.space.Replicas) { // no step may count on a lost replica
		return need{part: p, cause: Repair, node: b.node(p.Lost[0])}, true
	}
	leaving := none
	for _, n := range p.voters {
		node := &b.nodes[n]
		if repair && node.gone && !node.leaving {
			return need{part: p, cause: Repair, node: n}, true
		}
		if !p.space.suits[n] && (node.leaving || !p.space.fit[n]) && (leaving == none || b.worse(p, n, leaving)) {
			leaving = n
		}
	}
	switch {
	case leaving != none:
		return need{part: p, cause: Drain, node: leaving}, true
	case len(p.voters) != p.space.Replicas || len(p.joining) > 0:
		return need{part: p, cause: Count, node: none}, true
	default:
		return need{}, false
	}
}

// worse reports whether the voter u is of less use than v, and so should leave before it.
func (b *board) worse(p *part, u, v int) bool {
	return !b.nodes[u].live || !b.sound(p, u) && b.nodes[v].live
}

// urgency orders needs by their causes, and then by how many more voters the partition may lose. A
// voter that is dead is repaired, even if its node was to leave anyway.
func (b *board) urgency(nd need) int {
	rank := slices.Index([]Cause{Repair, Drain, Count}, nd.cause)
	if nd.cause == Drain && !b.nodes[nd.node].live {
		rank = 0
	}
	return rank<<8 + b.spare(nd.part)
}

// mend plans what repair, drain and the number of replicas need.
func (pl *planner) mend() {
	needs := pl.needs()
	if pl.left.Copies <= 0 {
		pl.unsettled = pl.unsettled || len(needs) > 0
		return
	}
	var d drafts
	for _, nd := range needs {
		if len(d) == horizon {
			break
		}
		if c, ok := pl.solve(nd); ok {
			c.reason = pl.reason(nd)
			d = d.add(pl.board, c)
		}
	}
	pl.unsettled = pl.unsettled || len(d) > 0
	pl.refine(d)
	for _, c := range d {
		if pl.left.Copies > 0 {
			pl.plan(*c)
		}
	}
}

// needs returns what the partitions need that can change, the most urgent first.
func (pl *planner) needs() []need {
	repair := pl.suspended() == ""
	var needs []need
	for i := range pl.parts {
		p := &pl.parts[i]
		if nd, ok := pl.need(p, repair); ok && pl.canChange(p) {
			nd.order = pl.urgency(nd)
			needs = append(needs, nd)
		}
	}
	slices.SortStableFunc(needs, func(a, b need) int { return cmp.Compare(a.order, b.order) })
	return needs
}

// solve finds the change that a need asks for. It returns false if there is none.
func (b *board) solve(nd need) (change, bool) {
	p := nd.part
	c := newChange(p, Remove, nd.cause, nd.node, none)
	surplus := len(p.voters) - p.space.Replicas
	switch {
	case nd.node != none && !slices.Contains(p.voters, nd.node):
		return c, true
	case nd.node != none && (surplus > 0 || slices.Contains(p.Lost, b.nodes[nd.node].ID)):
		return c, b.mayRemove(p, nd.node)
	case nd.node != none:
		c.kind, c.to = Move, b.target(p, nd.node)
		return c, c.to != none
	case surplus > 0:
		c.from = b.dispensable(p)
		return c, c.from != none
	case surplus < 0:
		c.kind, c.to = Add, b.target(p, none)
		return c, c.to != none
	default:
		c.from = p.joining[0]
		return c, true
	}
}

// takes reports whether the node can get a replica of the partition.
func (b *board) takes(p *part, n int) bool {
	node := &b.nodes[n]
	return node.live && !node.leaving && p.space.fit[n] && node.room >= p.Bytes && !slices.Contains(p.voters, n) &&
		(node.room-node.held >= p.Bytes || b.lacksReplica(p))
}

// lacksReplica reports whether fewer replicas of the partition are in service than it should have.
func (b *board) lacksReplica(p *part) bool {
	serving := 0
	for _, n := range p.voters {
		serving += bit(b.nodes[n].live && !slices.Contains(p.Lost, b.nodes[n].ID))
	}
	return serving < p.space.Replicas
}

// target returns the best node for a new replica, which replaces the one on from if that isn't
// none. It returns none if no node can take it.
func (b *board) target(p *part, from int) int {
	best, least, lacks := none, [6]int{}, p.lacksLeaderDC(from)
	for n := range b.nodes {
		if !b.takes(p, n) {
			continue
		}
		gain := b.replicas.gain(p.space, n)
		score := [...]int{
			b.crowd(p.space.class, p.voters, from, n),
			bit(from == none || b.nodes[from].ReplaceBy != b.nodes[n].ID || gain > 0),
			bit(!slices.Contains(p.joining, n)), // it may have a part of the data
			bit(lacks && !p.space.inLeaderDC[n]),
			gain,
			b.nodes[n].copies,
		}
		if best == none || slices.Compare(score[:], least[:]) < 0 {
			best, least = n, score
		}
	}
	return best
}

// dispensable returns the voter that the partition misses least, or none if it needs all.
func (b *board) dispensable(p *part) int {
	best, least := none, [5]int{}
	for i, n := range p.voters {
		if !b.mayRemove(p, n) {
			continue
		}
		score := [...]int{
			bit(b.sound(p, n)), -b.crowd(p.space.class, p.voters, none, n), bit(p.lastInLeaderDC(n)),
			b.replicas.lose(p.space, n), bit(i == 0),
		}
		if best == none || slices.Compare(score[:], least[:]) < 0 {
			best, least = n, score
		}
	}
	return best
}

func bit(b bool) int {
	if b {
		return 1
	}
	return 0
}
