package meta

import "testing"

// placed returns a placement in which node 10*id has the raft id id.
func placed(highest uint64, joins uint64, voters ...uint64) Placement {
	p := Placement{MaxRaftID: highest, RaftIDs: map[NodeID]uint64{}}
	for _, id := range voters {
		p.Nodes, p.RaftIDs[NodeID(10*id)] = append(p.Nodes, NodeID(10*id)), id
	}
	if joins != 0 {
		p.Learners, p.RaftIDs[NodeID(10*joins)] = map[string][]NodeID{RoleJoining: {NodeID(10 * joins)}}, joins
	}
	return p
}

// TestNewest combines every two moments of a partition's life. The later one must win in either order.
func TestNewest(t *testing.T) {
	recovered := placed(7, 0, 7)
	recovered.Recovery = Recovery{From: 3, Replica: 7, Term: 1005}
	life := []Placement{
		placed(3, 0, 1, 2, 3), placed(4, 4, 1, 2, 3), placed(4, 0, 1, 2, 3, 4), placed(4, 0, 2, 3, 4),
		placed(5, 5, 2, 3, 4), placed(5, 0, 2, 3, 4), placed(6, 0, 6, 3, 4), placed(6, 0, 6, 3), recovered,
	}
	for i, stored := range life {
		for j, known := range life {
			got, err := ChangedPlacement(stored, Correct(&known, 9))
			want := life[max(i, j)]
			if j > i {
				want.Corrected = 9
			}
			if err != nil || got.Corrected != want.Corrected || got.MaxRaftID != want.MaxRaftID {
				t.Fatalf("stored %d, known %d: %+v, %v; want %+v", i, j, got, err, want)
			}
			for id := range want.MaxRaftID + 2 {
				if got.stage(id) != want.stage(id) || got.NodeOf(id) != want.NodeOf(id) {
					t.Errorf("stored %d, known %d: replica %d in %+v; want %+v", i, j, id, got, want)
				}
			}
		}
	}
}

// TestRaftIDGivenOutTwice lets a restored store give a voter's raft id to a learner. The voter keeps it.
func TestRaftIDGivenOutTwice(t *testing.T) {
	stored, known := placed(4, 0, 1, 2, 3), placed(4, 0, 2, 3, 4)
	stored.RaftIDs[99], stored.Learners = 4, map[string][]NodeID{RoleLogSyncer: {99}}
	got, err := ChangedPlacement(stored, Correct(&known, 9))
	known.Corrected, known.Removings = 9, map[NodeID]Removal{99: {RaftID: 4}}
	if err != nil || !got.Equal(&known) {
		t.Errorf("got %+v, %v; want %+v", got, err, known)
	}
}
