package admin

import (
	"fmt"
	"maps"
	"slices"

	"github.com/zankv/zankv/cluster/meta"
)

// Remembered is what a data node says about a namespace that the store has lost. It has no password.
type Remembered struct {
	Name       string   `json:"namespace"`
	Partitions []string `json:"partitions"` // the names of their folders
	// Restorable means that the node has saved the namespace's settings, and so can restore it.
	Restorable bool `json:"restorable"`
	// The fields below are zero if it hasn't, or runs an earlier release.
	MagicCode  int64            `json:"magic_code,omitempty"`
	Version    uint64           `json:"settings_version,omitempty"`
	Placements []meta.Placement `json:"placements,omitempty"`
}

// Restoration is the newest knowledge of several nodes about a lost namespace.
type Restoration struct {
	// From is the node with the newest settings, or 0 if no node has any.
	From meta.NodeID
	// Placements is indexed by partition. It is nil if only nodes of an earlier release have settings.
	Placements []meta.Placement
	// Doubts describes the partitions that may have moved on without the nodes that answered. Warnings
	// describes other gaps in the knowledge.
	Doubts, Warnings []string
}

// PlanRestoration combines what the nodes remember of a namespace. A change of a raft group needs a
// majority of its voters. So a placement is the newest one if most of its voters still hold the
// partition and know no newer one.
func PlanRestoration(all map[meta.NodeID]*Remembered) (r Restoration) {
	nodes := slices.Sorted(maps.Keys(all))
	for _, id := range nodes {
		if all[id].Restorable && (r.From == 0 || all[id].newer(all[r.From])) {
			r.From = id
		}
	}
	if r.From == 0 {
		return r
	}
	best := all[r.From]
	r.Placements = slices.Clone(best.Placements)
	for i := range r.Placements {
		r.Placements[i].Partition = meta.PartitionID{Namespace: best.Name, Number: i}
	}
	holders := map[meta.NodeID][]string{}
	for _, id := range nodes {
		switch one := all[id]; {
		case one.Placements == nil:
			holders[id] = one.Partitions
			r.Warnings = append(r.Warnings, fmt.Sprintf("node %d holds data, but doesn't tell its placement: "+
				"it has saved none, or runs an earlier release", id))
		case one.MagicCode != best.MagicCode:
			r.Warnings = append(r.Warnings, fmt.Sprintf("node %d holds data of an earlier namespace of this name", id))
		default:
			holders[id] = one.Partitions
			r.Placements = Newest(r.Placements, one.Placements)
		}
	}
	r.judge(holders)
	return r
}

// newer compares by the namespace's age first, then by that of its settings.
func (m *Remembered) newer(other *Remembered) bool {
	return m.MagicCode > other.MagicCode || m.MagicCode == other.MagicCode && m.Version > other.Version
}

// Newest returns copies of a namespace's placements with all that is newer in others. It ignores
// placements that are invalid, or of a namespace with another number of partitions.
func Newest(placements, others []meta.Placement) []meta.Placement {
	all := make([]meta.Placement, len(placements))
	for i := range placements {
		p := placements[i]
		if len(others) == len(placements) && others[i].Validate() == nil {
			p, _ = meta.Newest(&p, &others[i])
		}
		all[i] = p.Clone()
	}
	return all
}

// judge looks for the voters that don't hold their partitions.
func (r *Restoration) judge(holders map[meta.NodeID][]string) {
	absent := map[meta.NodeID]int{}
	for i := range r.Placements {
		p := &r.Placements[i]
		missing := slices.DeleteFunc(slices.Clone(p.Nodes), func(id meta.NodeID) bool {
			return slices.Contains(holders[id], p.Partition.String())
		})
		if 2*len(missing) >= len(p.Nodes) {
			r.Doubts = append(r.Doubts, fmt.Sprintf("%s: of its nodes %v, %v don't answer or don't hold it",
				p.Partition, p.Nodes, missing))
			continue
		}
		for _, id := range missing {
			absent[id]++
		}
	}
	for _, id := range slices.Sorted(maps.Keys(absent)) {
		r.Warnings = append(r.Warnings, fmt.Sprintf("node %d should hold %d partitions, and doesn't answer or "+
			"doesn't hold them; a majority of their replicas has answered", id, absent[id]))
	}
}
