package placedriver

import (
	"fmt"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/meta"
)

// TestRemains checks which replica goes on, and when a quorum may come back. Node 3 is away, for the time
// in each case. The others answer with what the case says.
func TestRemains(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		w, store := newMemWorld(t, 3, 1, 3)
		w.kill(3)
		view := store.View()
		part := view.Partition(meta.PartitionID{Namespace: "default"})
		at := func(term, index uint64) *replicaEnd {
			return &replicaEnd{Last: event.Position{Term: term, Index: index}, Term: term, Applied: "1-1"}
		}
		lost := func(e *replicaEnd) *replicaEnd { e.LostHistory = true; return e }
		closed := func(e *replicaEnd) *replicaEnd { e.Applied = ""; return e }
		for name, c := range map[string]struct {
			one, two *replicaEnd // of nodes 1 and 2; nil: silent
			away     time.Duration
			survivor meta.NodeID
			waits    int
		}{
			"a later term beats more entries":  {at(3, 10), at(2, 90), time.Hour, 1, 1},
			"more entries of one term":         {at(3, 10), at(3, 11), time.Hour, 2, 1},
			"lost history comes last":          {lost(at(9, 99)), at(2, 5), time.Hour, 2, 0},
			"lost history is better than none": {lost(at(9, 99)), at(0, 0), time.Hour, 1, 0},
			"one that can't be opened":         {at(2, 5), closed(at(2, 6)), time.Hour, 2, 0},
			"the third may come back":          {lost(at(2, 5)), at(2, 5), time.Minute, 2, 1},
			"the second may only be cut off":   {at(2, 5), nil, time.Hour, 1, 1},
			"nobody has anything":              {at(0, 0), at(0, 0), time.Hour, 0, 0},
		} {
			now := time.Now()
			l := &remains{part: part, ends: map[meta.NodeID]*replicaEnd{}, situation: &situation{
				survey: &survey{at: now, view: view}, grace: 16 * time.Minute,
				settings: settings{Away: map[meta.NodeID]int64{3: now.Add(-c.away).UnixNano()}},
			}}
			for i, end := range []*replicaEnd{c.one, c.two} {
				if node := meta.NodeID(i + 1); end != nil {
					end.Replica = part.Placement.RaftIDs[node]
					l.ends[node] = end
				}
			}
			got := l.report()
			if got.Survivor != c.survivor || len(got.Wait) != c.waits {
				t.Errorf("%s: node %d goes on, want %d; waits for %q, want %d reasons", name, got.Survivor, c.survivor, got.Wait, c.waits)
			}
			if got.Survivor == 0 {
				continue
			}
			p, err := meta.ChangedPlacement(part.Placement, l.order(got.Survivor, now))
			if err != nil || fmt.Sprint(p.Nodes, p.RaftIDs[got.Survivor], len(p.Removings)) != fmt.Sprint([]meta.NodeID{got.Survivor}, part.Placement.MaxRaftID+1, 2) {
				t.Errorf("%s: the order is %+v, %v", name, p, err)
			}
		}
	})
}
