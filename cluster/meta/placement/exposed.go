package placement

import (
	"slices"

	"github.com/zankv/zankv/cluster/meta"
)

// Exposure describes a partition that the loss of one data centre would stop.
type Exposure struct {
	Partition meta.PartitionID
	DC        string
	// There is the number of voters in that data centre, Voters the number of all.
	There, Voters int
}

// Exposed returns the partitions that the loss of one data centre would stop, if a move to a live
// node would spread their replicas better. It needs only metadata, so data nodes can report them
// while no placement driver runs. A partition with a surplus voter is judged after its removal.
func Exposed(v *meta.View) (all []Exposure) {
	for _, ns := range v.Namespaces {
		usable := map[string]int{} // nodes by data centre
		for _, n := range v.Nodes {
			if n.Live && n.Role == "" && hasTags(n.Tags, ns.Tags) {
				usable[n.Tags[dcTag]]++
			}
		}
		for i := 0; len(usable) > 1 && i < len(ns.Partitions); i++ {
			if e, ok := exposure(v, &ns.Partitions[i].Placement, ns.Replicas, usable); ok {
				all = append(all, e)
			}
		}
	}
	slices.SortFunc(all, func(a, b Exposure) int { return a.Partition.Compare(b.Partition) })
	return all
}

func exposure(v *meta.View, p *meta.Placement, wanted int, usable map[string]int) (Exposure, bool) {
	e := Exposure{Partition: p.Partition, Voters: len(p.Nodes)}
	held := map[string]int{}
	for _, id := range p.Nodes {
		n := v.Nodes[id]
		if n == nil {
			continue
		}
		dc := n.Tags[dcTag]
		if held[dc]++; held[dc] > e.There {
			e.DC, e.There = dc, held[dc]
		}
	}
	// A move between two nodes of one data centre has two voters there for a moment.
	surplus := max(e.Voters-wanted, 0)
	if e.Voters-e.There >= quorum(e.Voters-surplus) {
		return e, false
	}
	for dc, nodes := range usable {
		if held[dc] < nodes && held[dc]+1 < e.There {
			return e, true
		}
	}
	return e, false
}
