package placement

import (
	"fmt"
	"slices"
)

// patience is the part of the grace time, one in so many, after which a step gives up a target that
// is away. A node that has come back gets replicas for spread after the same time.
const patience = 4

// Obsolete returns the reason for giving up a running step, or "". The picture is the one that the
// step is part of. Given-up steps need no clean-up: the next plan removes what they left.
func Obsolete(p *Picture, s Step) string {
	b := newBoard(p.only(s))
	if len(b.parts) == 0 {
		return "the partition doesn't exist any more"
	}
	part := &b.parts[0]
	if s.To != 0 {
		if why := b.unusable(part, b.node(s.To), s.Kind == HandOver); why != "" {
			return why
		}
		if slices.Contains(part.Voters, s.To) {
			return "" // what remains is cheap, and removes the replica that was to go
		}
	}
	surplus := len(part.voters) - part.space.Replicas
	switch s.Kind {
	case Move:
		if s.Cause.optional() || b.unwanted(part, b.node(s.From)) {
			return ""
		}
		return fmt.Sprintf("node %d keeps its replica", s.From)
	case Add:
		if surplus >= 0 {
			return fmt.Sprintf("%d replicas are enough", len(part.voters))
		}
	case Remove:
		if from := b.node(s.From); surplus <= 0 && slices.Contains(part.voters, from) && !b.unwanted(part, from) {
			return fmt.Sprintf("all %d replicas are wanted", len(part.voters))
		}
	}
	return ""
}

// only returns what the picture says about one step's partition and nodes, without running steps: so
// the partition is as it is, and not as it is going to be.
func (p *Picture) only(s Step) *Picture {
	o := &Picture{Now: p.Now, Settings: p.Settings}
	for _, n := range p.Nodes {
		if n.ID == s.From || n.ID == s.To {
			o.Nodes = append(o.Nodes, n)
		}
	}
	if i := slices.IndexFunc(p.Namespaces, func(ns Namespace) bool { return ns.Name == s.Partition.Namespace }); i >= 0 {
		o.Namespaces = p.Namespaces[i : i+1]
	}
	if i := slices.IndexFunc(p.Partitions, func(part Partition) bool { return part.ID == s.Partition }); i >= 0 {
		o.Partitions = p.Partitions[i : i+1]
	}
	return o
}

// unusable says why the target of a step can't be used, or "". A target that is away may come back,
// unless the step is to take effect at once.
func (b *board) unusable(p *part, n int, atOnce bool) string {
	node := &b.nodes[n]
	away := !node.live && (atOnce || node.gone || b.Now.Sub(node.AwaySince) >= b.Settings.Grace/patience)
	if away || node.leaving || !p.space.has(n) || slices.Contains(p.Lost, node.ID) {
		return b.state(p, n)
	}
	return ""
}

// unwanted reports whether the replica has to leave its node.
func (b *board) unwanted(p *part, n int) bool {
	return !b.nodes[n].stays() || !p.space.has(n) || slices.Contains(p.Lost, b.nodes[n].ID)
}
