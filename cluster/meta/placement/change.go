package placement

import (
	"fmt"
	"math"
	"slices"

	"github.com/zankv/zankv/cluster/meta"
)

// change is a step under consideration.
type change struct {
	part             *part
	old              []int // the partition's voters before the change
	kind             Kind
	cause            Cause
	from, to, leader int // nodes, or none
	reason           string
}

func newChange(p *part, kind Kind, cause Cause, from, to int) change {
	return change{part: p, old: p.voters, kind: kind, cause: cause, from: from, to: to, leader: none}
}

// voters returns the partition's voters after the change, the preferred leader first.
func (c *change) voters() []int {
	voters := slices.Clone(c.old)
	if c.kind != HandOver {
		voters = slices.DeleteFunc(voters, func(n int) bool { return n == c.from })
	}
	if c.to != none && !slices.Contains(voters, c.to) {
		voters = append(voters, c.to)
	}
	return first(voters, c.leader)
}

// first returns the voters with one of them moved to the front.
func first(voters []int, leader int) []int {
	if i := slices.Index(voters, leader); i > 0 {
		voters = slices.Concat([]int{leader}, voters[:i], voters[i+1:])
	}
	return voters
}

func (c *change) copies() bool { return c.kind == Move || c.kind == Add }

// optional reports whether the cause is served only while no other one is.
func (c Cause) optional() bool { return c == Spread || c == Balance }

// planner collects the next steps.
type planner struct {
	*board
	left  Limits // less what runs and what was planned
	steps []Step
	// unsettled says that replicas are copied or removed, or wait for that, for a cause other than
	// spread and balance.
	unsettled bool
}

func newPlanner(p *Picture, limits Limits) *planner {
	pl := &planner{board: newBoard(p), left: limits}
	for i := range p.Running {
		s := &p.Running[i]
		pl.use(s.Kind, s.Cause)
	}
	return pl
}

// use takes one step off the limits.
func (pl *planner) use(kind Kind, cause Cause) {
	if kind == HandOver {
		pl.left.HandOvers--
		return
	}
	pl.left.Copies--
	if cause.optional() {
		pl.left.Balancing--
	} else {
		pl.unsettled = true
	}
}

// full reports whether no more copies may begin to a node for the time being.
func (pl *planner) full(n int) bool { return pl.nodes[n].copies >= pl.left.CopiesPerNode }

// apply gives the partition the voters that it has after the change. Call it again after editing the
// change.
func (b *board) apply(c *change) { b.change(c.part, c.voters()) }

// change gives the partition other voters.
func (b *board) change(p *part, voters []int) {
	b.count(p, -1)
	p.voters = voters
	b.count(p, 1)
}

// plan applies the change and adds it to the steps. If its target is full, it has to wait, but counts
// as made, so that nothing else takes its place.
func (pl *planner) plan(c change) {
	p := c.part
	c.leader = pl.leaderAfter(&c)
	pl.apply(&c)
	p.step = &Step{Kind: c.kind, Cause: c.cause, Partition: p.ID, From: pl.id(c.from), To: pl.id(c.to), Leader: pl.id(c.leader), Reason: c.reason}
	if c.kind == Move || c.kind == Remove {
		p.step.Keep = min(p.space.Replicas, len(p.Voters))
	}
	if c.copies() {
		p.step.Bytes = p.Bytes
		pl.nodes[c.to].room -= p.Bytes
		if pl.full(c.to) {
			return
		}
		pl.nodes[c.to].copies++
	}
	pl.steps = append(pl.steps, *p.step)
	pl.use(c.kind, c.cause)
}

// leaderAfter returns the preferred leader after a change. It stays the same if it keeps its
// replica. Otherwise it is the node that should lead more partitions than the others.
func (b *board) leaderAfter(c *change) int {
	p := c.part
	if c.kind == HandOver {
		return c.to
	}
	if first := c.old[0]; first != c.from && p.space.suits[first] {
		return first
	}
	voters := c.voters()
	best, least := voters[0], math.MaxInt
	for _, n := range voters {
		if n != c.to && (!b.sound(p, n) || !p.space.suits[n] || !b.fitToLead(p, n)) {
			continue
		}
		if gain := b.leaders.gain(p.space, n); gain < least {
			best, least = n, gain
		}
	}
	return best
}

func (b *board) id(n int) meta.NodeID {
	if n == none {
		return 0
	}
	return b.nodes[n].ID
}

func (b *board) name(n int) string { return fmt.Sprint("node ", b.nodes[n].ID) }
