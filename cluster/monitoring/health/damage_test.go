package health

import (
	"slices"
	"testing"
	"time"
)

func TestDamagedReplica(t *testing.T) {
	stuck, going := []Code{RebuildStuck, ReplicaDamaged}, []Code{ReplicaDamaged}
	for obstacle, want := range map[Obstacle][2][]Code{ // at first, and after some elections
		NoObstacle: {going, going},
		NoSource:   {going, stuck},
		LastCopy:   {stuck, stuck},
		TooOften:   {stuck, stuck},
		Refused:    {stuck, stuck},
	} {
		var w Watch
		p := &Picture{Node: 1, Now: time.Unix(1, 0), Election: time.Second}
		p.Damaged = []Damaged{{Partition: "a-0", Obstacle: obstacle}}
		for _, codes := range want {
			var got []Code
			for _, f := range w.Judge(p).Findings {
				got = append(got, f.Code)
			}
			if !slices.Equal(got, codes) {
				t.Errorf("obstacle %d: %v, want %v", obstacle, got, codes)
			}
			p.Now = p.Now.Add(patienceElection * p.Election)
		}
	}
}
