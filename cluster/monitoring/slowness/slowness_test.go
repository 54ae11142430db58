package slowness

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"
)

const ms = time.Millisecond

// healthy returns nodes 1 to n, which share one group.
func healthy(n uint64) (Cluster, []Group) {
	c, g := Cluster{}, Group{}
	for id := uint64(1); id <= n; id++ {
		c[id], g.Voters = &Figures{Sync: ms, RoundTrips: map[uint64]time.Duration{}}, append(g.Voters, id)
	}
	for id := range c {
		c.lines(id, 2*ms)
	}
	return c, []Group{g}
}

func (c Cluster) line(a, b uint64, d time.Duration) { c[a].RoundTrips[b], c[b].RoundTrips[a] = d, d }

func (c Cluster) lines(of uint64, d time.Duration) {
	for id := range c {
		c.line(of, id, d)
	}
}

func (c Cluster) lagging(groups []Group) (all []string) {
	for _, id := range groups[0].Voters {
		if c[id] == nil {
			continue
		}
		if lag := c.Compare(id, groups); lag.Commit > 0 {
			all = append(all, fmt.Sprintf("%d %s %v %v", id, lag.Cause, lag.Own, lag.Usual))
		}
	}
	return all
}

func TestCompare(t *testing.T) {
	for name, scene := range map[string]struct {
		nodes uint64
		far   bool
		fault func(Cluster)
		want  string
	}{
		"disk":          {3, false, func(c Cluster) { c[1].Sync = 400 * ms }, "1 disk 400ms 1ms"},
		"lines":         {3, false, func(c Cluster) { c.lines(2, 300*ms) }, "2 network 300ms 2ms"},
		"cpu":           {3, false, func(c Cluster) { c[3].Scheduling = 90 * ms; c.lines(3, 90*ms) }, "3 cpu 90ms 0s"},
		"a little":      {3, false, func(c Cluster) { c[1].Sync = 25 * ms }, ""},
		"twice":         {3, false, func(c Cluster) { c[1].Sync, c[2].Sync, c[3].Sync = 400*ms, 200*ms, 200*ms }, ""},
		"two of three":  {3, false, func(c Cluster) { c[1].Sync, c[2].Sync = 400*ms, 400*ms }, ""},
		"one of two":    {2, false, func(c Cluster) { c[1].Sync = 400 * ms }, ""},
		"one line":      {3, false, func(c Cluster) { c.line(1, 2, 300*ms) }, ""},
		"cut off":       {3, false, func(c Cluster) { c.lines(1, Broken) }, ""},
		"needed":        {3, false, func(c Cluster) { c[1].Sync = 400 * ms; delete(c, 3) }, ""},
		"far":           {3, true, func(c Cluster) { c.lines(1, 300*ms) }, ""},
		"far, its disk": {3, true, func(c Cluster) { c.lines(1, 300*ms); c[1].Sync = 99 * ms }, "1 disk 99ms 1ms"},
		"two of five": {5, false, func(c Cluster) { c[1].Sync = 400 * ms; c.lines(2, 300*ms) },
			"1 disk 400ms 1ms, 2 network 300ms 2ms"},
	} {
		c, groups := healthy(scene.nodes)
		groups[0].Far = scene.far
		scene.fault(c)
		if got := strings.Join(c.lagging(groups), ", "); got != scene.want {
			t.Errorf("%s: got %q, want %q", name, got, scene.want)
		}
	}
}

func TestOnlyAMinorityLags(t *testing.T) {
	r, lagged := rand.New(rand.NewPCG(1, 1)), 0
	draw := func() time.Duration { return ms << r.IntN(11) }
	for range 2000 {
		c, groups := healthy(3 + r.Uint64N(4))
		for _, id := range groups[0].Voters {
			c[id].Sync, c[id].Scheduling = draw(), draw()/10
			c.lines(id, draw())
		}
		got := c.lagging(groups)
		if lagged += len(got); 2*len(got) >= len(c) {
			t.Fatalf("of %d nodes, these lag: %v", len(c), got)
		}
	}
	if lagged == 0 {
		t.Error("no node has ever lagged")
	}
}

func TestSeries(t *testing.T) {
	for _, scene := range []struct {
		rounds        int
		excused, want time.Duration
	}{{2, 0, ms}, {3, 0, 500 * ms}, {9, time.Second, ms}, {9, 100 * ms, 400 * ms}} {
		var s Series
		var got time.Duration
		for round := -5; round < scene.rounds; round++ {
			if s.Add(ms); round < 0 {
				s.EndRound(0)
				continue
			}
			s.Add(500 * ms)
			got = s.EndRound(scene.excused)
		}
		if got != scene.want {
			t.Errorf("%+v: got %v", scene, got)
		}
	}
}

// slowRounds plays rounds in which the node leads unless it is slow. It returns in how many it is slow.
func slowRounds(j *Judge, rounds int, commit time.Duration, others Cluster) (slow int) {
	for range rounds {
		if j.Next(Lag{Commit: commit}, !j.slow, others).Slow {
			slow++
		}
	}
	return slow
}

func TestJudge(t *testing.T) {
	type phase struct {
		rounds int
		commit time.Duration
		other  Verdict
		slow   int
	}
	sick := phase{rounds: 60, commit: time.Second, slow: 56}
	well := func(rounds, slow int) phase { return phase{rounds: rounds, slow: slow} }
	for name, phases := range map[string][]phase{
		"a short lag":            {{4, time.Second, Verdict{}, 0}, well(9, 0), {4, time.Second, Verdict{}, 0}},
		"relapses":               {sick, well(60, 9), sick, well(60, 19), sick, well(60, 39), sick, well(60, 60)},
		"forgiven":               {sick, well(700, 9), sick, well(60, 9)},
		"relieved by giving way": {{8, time.Second, Verdict{}, 4}, well(700, 599)},
		"needed":                 {sick, {60, 0, Verdict{Slow: true, Lags: true}, 0}},
		"sick like the last one": {{60, time.Second, Verdict{Slow: true, Lags: true, GaveWay: true}, 56}},
		"inherited, then worse": {
			{10, 100 * ms, Verdict{Slow: true, GaveWay: true}, 0}, {900, 200 * ms, Verdict{}, 0},
			{5, time.Second, Verdict{}, 5},
		},
	} {
		var j Judge
		for i, p := range phases {
			if got := slowRounds(&j, p.rounds, p.commit, Cluster{2: {Verdict: p.other}, 3: {}}); got != p.slow {
				t.Errorf("%s: slow for %d rounds of phase %d, want %d", name, got, i, p.slow)
			}
		}
	}
}

func TestFiguresTravel(t *testing.T) {
	want := &Figures{ms, 2 * ms, map[uint64]time.Duration{7: Broken}, Verdict{Slow: true, GaveWay: true, Spared: true}}
	b := want.Encode()
	if got := Decode(b); !reflect.DeepEqual(got, want) ||
		fmt.Sprintf("%x", b) != "010de8030000d00700000700000000000000ffffffff" {
		t.Errorf("%x: got %+v, want %+v", b, got, want)
	}
	for _, bad := range [][]byte{nil, b[:9], b[:11], append([]byte{2}, b[1:]...)} {
		if got := Decode(bad); got != nil {
			t.Errorf("%x: got %+v", bad, got)
		}
	}
}
