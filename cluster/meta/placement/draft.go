package placement

import "slices"

// horizon is the number of changes that are drafted before the first is planned. The more there are,
// the better they fit together, and the more time they take.
const horizon = 200

// drafts are changes that count as made, but can still be improved.
type drafts []*change

func (d drafts) add(b *board, c change) drafts {
	c.part.draft = &c
	b.apply(&c)
	return append(d, &c)
}

// refine changes drafts until the numbers of replicas are as even as they can make them: other nodes
// get the copies, or other replicas go. That costs nothing, whereas balance would copy later.
func (b *board) refine(d drafts) {
	l := b.replicas
	l.open = func(p *part) bool { return p.draft != nil }
	l.allowed = b.canRedraft
	for range d {
		h, _ := l.best(func(int) bool { return false })
		if h.part == nil {
			return
		}
		if c := h.part.draft; h.from == c.to {
			c.to = h.to
		} else {
			c.from = h.from
		}
		b.apply(h.part.draft)
	}
}

// canRedraft reports whether a drafted copy may go to another node, if from is its target, or whether
// the replica on from may go instead of the one on to.
func (b *board) canRedraft(p *part, from, to int) bool {
	c := p.draft
	switch {
	case b.worsens(p, from, to):
		return false
	case from == c.to:
		chosen := slices.Contains(p.joining, from) || c.from != none && b.nodes[c.from].ReplaceBy == b.nodes[from].ID
		return !chosen && to != c.from && b.takes(p, to)
	default:
		return to == c.from && slices.Contains(c.old, to) && p.space.suits[to] && b.sound(p, to) && b.mayRemove(p, from)
	}
}
