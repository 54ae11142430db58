package placedriver

import (
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/meta"
)

// TestRepeatedRecovery orders a recovery after an earlier one, which turned node 1's replica 1 into
// replica 4. The order must change nothing unless the partition needs another recovery.
func TestRepeatedRecovery(t *testing.T) {
	placement := func(maxRaftID uint64) meta.Placement {
		return meta.Placement{
			Nodes: []meta.NodeID{1}, RaftIDs: map[meta.NodeID]uint64{1: 4}, MaxRaftID: maxRaftID,
			Recovery: meta.Recovery{From: 1, Replica: 4, Term: 1002},
		}
	}
	for name, c := range map[string]struct {
		end replicaEnd
		// the highest raft id when the nodes were asked, and when the order is given
		examined, current uint64
		want              uint64 // node 1's raft id
	}{
		"the node hasn't followed":      {replicaEnd{Replica: 1, Applied: "2-9"}, 4, 4, 4},
		"it doesn't lead yet":           {replicaEnd{Replica: 4, Applied: "2-9"}, 4, 4, 4},
		"it has begun to lead since":    {replicaEnd{Replica: 4, Applied: "2-9"}, 4, 5, 4},
		"the quorum is lost again":      {replicaEnd{Replica: 4, Applied: "2-9"}, 6, 6, 7},
		"it has lost a part of its log": {replicaEnd{Replica: 4, Applied: "2-9", LostHistory: true}, 4, 4, 5},
		"its replica can't be opened":   {replicaEnd{Replica: 4}, 4, 4, 5},
	} {
		c.end.Last = event.Position{Term: 2, Index: 9}
		part := &meta.PartitionView{Placement: placement(c.examined)}
		l := &remains{part: part, ends: map[meta.NodeID]*replicaEnd{1: &c.end}}
		p := placement(c.current)
		if err := l.order(1, time.Now())(&p); err != nil || p.RaftIDs[1] != c.want {
			t.Errorf("%s: raft id %d, %v; want %d", name, p.RaftIDs[1], err, c.want)
		}
	}
}
