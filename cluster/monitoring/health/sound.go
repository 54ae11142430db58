package health

import "slices"

// unsound lists the findings that make a replica unfit to count as a good copy of its partition,
// although it may answer its leader and seem to have every entry. A finding without a partition is
// about all replicas of its node.
var unsound = []Code{
	Stalled,
	DiskHung,
	LostHistory,
	ApplyStuck,
	EngineError,
	ReplicaDamaged,
	ReplicaDiffers,
	ReplicaSilent,
	ReplicaBehind,
}

// Doubts holds the reasons why replicas don't count as good copies.
type Doubts map[doubted]string

type doubted struct {
	node      uint64
	partition string
}

// Add notes the doubts that a report raises. Findings with one of the further codes count too.
func (d Doubts) Add(r *Report, further ...Code) {
	for i := range r.Findings {
		if f := &r.Findings[i]; slices.Contains(unsound, f.Code) || slices.Contains(further, f.Code) {
			d[doubted{f.Node, f.Partition}] = f.Reason
		}
	}
}

// About returns the reason why a node's replica of a partition doesn't count, or "".
func (d Doubts) About(node uint64, partition string) string {
	if why := d[doubted{node: node}]; why != "" {
		return why
	}
	return d[doubted{node, partition}]
}

// Concern reports whether any replica of a node doesn't count.
func (d Doubts) Concern(node uint64) bool {
	for about := range d {
		if about.node == node {
			return true
		}
	}
	return false
}
