package slowness

import (
	"testing"
	"time"
)

func TestLinesCountOnlyAgainstChosenVoters(t *testing.T) {
	for name, scene := range map[string]struct {
		chosen []uint64
		fault  func(Cluster)
		want   Cause
	}{
		"alone":             {[]uint64{1}, func(Cluster) {}, ""},
		"its disk":          {[]uint64{1}, func(c Cluster) { c[1].Sync = 99 * ms }, Disk},
		"its cpu":           {[]uint64{1}, func(c Cluster) { c[1].Scheduling = 99 * ms }, CPU},
		"beside a near one": {[]uint64{1, 2}, func(Cluster) {}, Network},
		"beside a far one":  {[]uint64{1, 2}, func(c Cluster) { c.lines(2, 200*ms) }, ""},
		"beside a dead one": {[]uint64{1, 2}, func(c Cluster) { delete(c, 2) }, ""},
	} {
		c, groups := healthy(5)
		groups[0].Chosen = scene.chosen
		c.lines(1, 300*ms)
		scene.fault(c)
		if got := c.Compare(1, groups).Cause; got != scene.want {
			t.Errorf("%s: got %q, want %q", name, got, scene.want)
		}
	}
}

func TestInheritedLagIsReported(t *testing.T) {
	var j Judge
	slow := slowRounds(&j, 1000, 300*ms, Cluster{2: {Verdict: Verdict{Slow: true, GaveWay: true}}, 3: {}})
	if slow > 0 || !j.Lagging() {
		t.Errorf("slow for %d rounds, lagging: %t; want a leader that stays, and is reported", slow, j.Lagging())
	}
	if slowRounds(&j, slowAfter, 0, nil); j.Lagging() {
		t.Error("it is reported after its lag has ended")
	}
}

// A chosen node's lag ends when it gives way. If the lag returns with the leaderships, the node keeps them. If it
// comes later, it is a new fault.
func TestChosenNodeReturnsAfterLoad(t *testing.T) {
	for pause, wantLeads := range map[int]bool{firstHold + 8: true, firstHold + resumesIn + 1: false} {
		c, groups := healthy(3)
		groups[0].Chosen = []uint64{1}
		var p Panel
		leads := true
		play := func(rounds int, sync time.Duration) {
			c[1].Sync = sync
			for range rounds {
				v, _ := p.Next(c, 1, groups, leads)
				leads = !v.Slow || v.Spared
			}
		}
		if play(slowAfter+3, 100*ms); leads {
			t.Fatal("it leads with a slow disk")
		}
		if play(pause, ms); !leads {
			t.Fatalf("it doesn't lead %d rounds after its lag", pause)
		}
		if play(2*loadHold, 100*ms); leads != wantLeads {
			t.Errorf("with another lag after %d rounds, it leads: %t", pause, leads)
		}
	}
}
