package slowness

import (
	"cmp"
	"maps"
	"slices"
)

// Panel judges one node twice: as a whole, and by its machine alone. Only the machine can cost it the leaderships
// that an operator has placed in its data centre. The zero value is ready to use.
type Panel struct {
	whole, machine Judge
	shown          Lag
}

// Next returns the verdict after a round, and the Lag to report, which is zero unless the node has lagged lately. c
// includes the node.
func (p *Panel) Next(c Cluster, self uint64, groups []Group, leads bool) (Verdict, Lag) {
	others := maps.Clone(c)
	delete(others, self)
	lag := c.Compare(self, groups)
	v := p.whole.Next(lag, leads, others)

	p.machine.returns = true
	machineLag := c.Compare(self, withoutLines(groups))
	sick := p.machine.Next(machineLag, leads, others).Slow
	v.Spared = v.Slow && !sick && slices.ContainsFunc(groups, func(g Group) bool { return len(g.Chosen) > 0 })

	switch {
	case !p.whole.Lagging():
		p.shown = Lag{}
	case sick: // a long distance would hide a slow disk
		p.shown = cmp.Or(machineLag, lag, p.shown)
	default:
		p.shown = cmp.Or(lag, p.shown)
	}
	return v, p.shown
}

func withoutLines(groups []Group) []Group {
	groups = slices.Clone(groups)
	for i := range groups {
		groups[i].Far = true
	}
	return groups
}
