package admin

import (
	"slices"
	"testing"

	"github.com/zankv/zankv/cluster/meta"
)

func TestRestorationTakesTheNewest(t *testing.T) {
	remembers := func(version uint64, nodes ...meta.NodeID) *Remembered {
		p := meta.Placement{Nodes: nodes, RaftIDs: map[meta.NodeID]uint64{}, MaxRaftID: uint64(slices.Max(nodes))}
		for _, id := range nodes {
			p.RaftIDs[id] = uint64(id)
		}
		return &Remembered{
			Name: "a", Partitions: []string{"a-0"}, Restorable: true, MagicCode: 7, Version: version,
			Placements: []meta.Placement{p},
		}
	}
	all := map[meta.NodeID]*Remembered{1: remembers(0, 1, 2, 3)}
	if r := PlanRestoration(all); len(r.Doubts) != 1 {
		t.Errorf("the stale node alone: %+v, want a doubt", r)
	}
	all[3], all[4] = remembers(0, 3, 4, 5), remembers(1, 2, 3, 4)
	r := PlanRestoration(all)
	if r.From != 4 || !slices.Equal(r.Placements[0].Nodes, []meta.NodeID{3, 4, 5}) || r.Doubts != nil || len(r.Warnings) != 1 {
		t.Errorf("a majority: %+v, want nodes 3 to 5 with the settings of 4, and a warning about 5", r)
	}
}
