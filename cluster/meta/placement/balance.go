package placement

import (
	"cmp"
	"fmt"
	"slices"
)

// layer is what balance makes even: replicas, or preferred leaders.
type layer struct {
	*board
	total   tally
	of      func(*space) *tally
	open    func(*part) bool  // whether the partition can change
	holders func(*part) []int // the nodes that have one of the partition's
	allowed func(p *part, from, to int) bool
	what    string
}

func (b *board) replicaLayer(total tally) layer {
	return layer{
		board:   b,
		total:   total,
		of:      func(s *space) *tally { return &s.replicas },
		open:    func(p *part) bool { return p.step == nil && p.draft == nil },
		holders: func(p *part) []int { return p.voters },
		allowed: b.canMove,
		what:    "replicas",
	}
}

func (b *board) leaderLayer(total tally) layer {
	return layer{
		board:   b,
		total:   total,
		of:      func(s *space) *tally { return &s.leaders },
		open:    func(p *part) bool { return p.step == nil && p.draft == nil },
		holders: func(p *part) []int { return p.voters[:min(1, len(p.voters))] },
		allowed: b.canLead,
		what:    "leaders",
	}
}

// canMove reports whether a healthy partition may move a replica for balance.
func (b *board) canMove(p *part, from, to int) bool {
	return b.takes(p, to) && b.well(p) && !b.worsens(p, from, to)
}

func (b *board) canLead(p *part, _, to int) bool {
	return slices.Contains(p.voters, to) && p.space.suits[to] && b.fitToLead(p, to) && b.well(p)
}

// well reports whether nothing is wrong with the partition, except for spread and balance.
func (b *board) well(p *part) bool {
	if !b.canChange(p) || len(p.voters) != p.space.wanted {
		return false
	}
	for _, n := range p.voters {
		if !b.sound(p, n) {
			return false
		}
	}
	return true
}

// perNamespace makes the balance of a namespace count more than the balance of all.
const perNamespace = 1 << 32

// lose returns by how much the numbers become more uneven if a node loses one of the namespace's.
func (l *layer) lose(s *space, n int) int { return l.of(s).lose(n)*perNamespace + l.total.lose(n) }

// gain returns the same for a node that gets one more.
func (l *layer) gain(s *space, n int) int { return l.of(s).gain(n)*perNamespace + l.total.gain(n) }

// hop takes something of a partition from one node to another.
type hop struct {
	part       *part
	from, to   int
	lose, gain int // by how much the numbers become more uneven at each node
	leads      bool
}

func (h *hop) compare(other *hop) int {
	if other.part == nil {
		return cmp.Compare(h.lose+h.gain, 0)
	}
	return cmp.Or(
		cmp.Compare(h.lose+h.gain, other.lose+other.gain),
		cmp.Compare(bit(h.leads), bit(other.leads)),
		cmp.Compare(h.part.Bytes, other.part.Bytes),
	)
}

// best returns the hop that makes the numbers most even. If several do, it prefers followers and
// then small partitions. Its part is nil if no hop helps. waits is true if a hop that helps has to
// wait until its target isn't full.
func (l *layer) best(full func(int) bool) (best hop, waits bool) {
	for i := range l.spaces {
		s := &l.spaces[i]
		to := l.receivers(s)
		for j := range s.parts {
			p := &s.parts[j]
			if !l.open(p) {
				continue
			}
			for _, from := range l.holders(p) {
				h := hop{part: p, from: from, lose: l.lose(s, from), leads: from == p.voters[0]}
				for _, r := range to {
					h.to, h.gain = r.node, r.gain
					if h.compare(&best) >= 0 {
						break
					}
					if l.allowed(p, from, r.node) {
						if full(r.node) {
							waits = true
						} else {
							best = h
						}
						break
					}
				}
			}
		}
	}
	return best, waits
}

// settle makes the numbers as even as possible if hops cost nothing.
func (l *layer) settle(do func(hop)) {
	for {
		h, _ := l.best(func(int) bool { return false })
		way := []hop{h}
		if h.part == nil {
			way = l.detour()
		}
		if way == nil {
			return
		}
		for _, h := range way {
			do(h)
		}
	}
}

type receiver struct{ node, gain int }

// receivers returns the nodes that can take something of the namespace, those that lack most first.
// It returns nil if that can't make anything more even.
func (l *layer) receivers(s *space) []receiver {
	var to []receiver
	least, most := 0, 0
	for n := range l.nodes {
		if node := &l.nodes[n]; node.live && !node.leaving && s.fit[n] {
			to = append(to, receiver{n, l.gain(s, n)})
			least = min(least, l.gain(s, n))
		}
		if l.of(s).count[n] > 0 {
			most = min(most, l.lose(s, n))
		}
	}
	if least+most >= 0 {
		return nil
	}
	slices.SortFunc(to, func(a, b receiver) int { return cmp.Or(cmp.Compare(a.gain, b.gain), cmp.Compare(a.node, b.node)) })
	return to
}

// spread plans moves of replicas that share a data centre or a rack needlessly. It returns false if
// there are none and none run.
func (pl *planner) spread() bool {
	more := func() bool { return pl.left.Copies > 0 && pl.left.Balancing > 0 }
	var d drafts
	for i := range pl.parts {
		p := &pl.parts[i]
		if !more() || len(d) == horizon {
			break
		}
		if p.step != nil || pl.crowding(p.space.class, p.voters) <= p.space.crowding || !pl.well(p) {
			continue
		}
		if c, ok := pl.uncrowd(p); ok {
			c.reason = pl.crowded(p)
			d = d.add(pl.board, c)
		}
	}
	pl.refine(d)
	for _, c := range d {
		if more() && pl.settled(c.to) {
			pl.plan(*c)
		}
	}
	return len(d) > 0 || slices.ContainsFunc(pl.Running, func(s Step) bool { return s.Cause == Spread })
}

// settled reports whether a node has been back for long enough to get replicas for spread. A data
// centre that comes and goes would otherwise get copies again and again, and each finished move
// would trade a working replica for one that is soon away.
func (b *board) settled(n int) bool {
	back := b.nodes[n].BackSince
	return back.IsZero() || b.Now.Sub(back) >= b.Settings.Grace/patience
}

// uncrowd returns the move that spreads the partition's replicas best.
func (b *board) uncrowd(p *part) (change, bool) {
	replicas := &b.replicas
	best := newChange(p, Move, Spread, none, none)
	least := [3]int{}
	for _, from := range p.voters {
		for to := range b.nodes {
			score := [...]int{b.crowd(p.space.class, p.voters, from, to) - b.crowd(p.space.class, p.voters, from, from), replicas.lose(p.space, from) + replicas.gain(p.space, to), b.nodes[to].copies}
			if score[0] < 0 && (best.to == none || slices.Compare(score[:], least[:]) < 0) && b.takes(p, to) {
				best.from, best.to, least = from, to, score
			}
		}
	}
	return best, best.to != none
}

// balance plans moves that make the numbers of replicas more even, but only when they are spread, and
// handovers that make the numbers of leaders more even.
func (pl *planner) balance(spreading bool) {
	if !spreading {
		pl.even(&pl.replicas, Move, pl.full, func(n int) bool { return min(pl.left.Copies, pl.left.Balancing) >= n })
	}
	pl.even(&pl.leaders, HandOver, func(int) bool { return false }, func(n int) bool { return pl.left.HandOvers >= n })
}

// even plans hops while they help and the limits allow them. more says whether they allow a number of
// hops. If no hop helps, it tries a detour.
func (pl *planner) even(l *layer, kind Kind, full func(int) bool, more func(int) bool) {
	for planned := false; more(1); planned = true {
		h, waits := l.best(full)
		if h.part == nil {
			if !planned && !waits {
				pl.follow(l, kind, more)
			}
			return
		}
		c := newChange(h.part, kind, Balance, h.from, h.to)
		c.reason = l.uneven(h.part.space, h.from, h.to)
		pl.plan(c)
	}
}

// uneven says why something of the namespace goes from one node to another.
func (l *layer) uneven(s *space, from, to int) string {
	t, of := &l.total, ""
	if l.of(s).lose(from)+l.of(s).gain(to) < 0 {
		t, of = l.of(s), " of "+s.Name
	}
	return fmt.Sprintf("%s has %d %s%s and %s has %d", l.name(from), t.count[from], l.what, of, l.name(to), t.count[to])
}

// follow plans all hops of a detour, if there is one and the limits allow it.
func (pl *planner) follow(l *layer, kind Kind, more func(int) bool) {
	way := l.detour()
	if way == nil {
		way = l.longDetour()
	}
	if way == nil || !more(len(way)) {
		return
	}
	reason := fmt.Sprintf("%s, which takes %d steps", l.uneven(way[0].part.space, way[0].from, way[len(way)-1].to), len(way))
	for _, h := range way {
		if h.part.step == nil { // a way that uses a partition twice continues with the next plan
			c := newChange(h.part, kind, Balance, h.from, h.to)
			c.reason = reason
			pl.plan(c)
		}
	}
}
