package console

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cluster/meta"
)

func TestSampleOf(t *testing.T) {
	at, inf := time.Unix(100, 0), math.Inf(1)
	read := func(second int, commands, fast, slow, disk, resident float64) reading {
		below := map[float64]float64{0.001: fast, 0.002: fast + slow, inf: fast + slow}
		return reading{at.Add(time.Duration(second) * time.Second), commands, below, disk, resident, nil}
	}
	before := map[meta.NodeID]reading{1: read(0, 1000, 1000, 0, 0, 0), 2: read(0, 5000, 5000, 0, 0, 0)}
	s := sampleOf(before, map[meta.NodeID]reading{
		1: read(10, 1200, 1100, 100, 0.5, 300),
		2: read(10, 7, 7, 0, 0.25, 100),           // has restarted
		3: read(10, 900, 900, 0, math.NaN(), 200), // is new
	})
	if s.throughput != 20 || s.p50 != 0.001 || math.Abs(s.p99-0.00198) > 1e-9 ||
		s.mostDisk != 0.5 || s.meanDisk != 0.375 || s.mostMemory != 300 || s.meanMemory != 200 {
		t.Errorf("got %+v", s)
	}
	if idle := sampleOf(before, map[meta.NodeID]reading{1: read(10, 1000, 1000, 0, 0, 0)}); idle.throughput != 0 ||
		!math.IsNaN(idle.p99) {
		t.Errorf("without commands: %+v", idle)
	}
	if none := sampleOf(before, nil); !math.IsNaN(none.throughput) || !math.IsNaN(none.meanDisk) {
		t.Errorf("without nodes: %+v", none)
	}
}

func TestPlotsKeepAnHourAndShowGaps(t *testing.T) {
	var kept samples
	now := time.Unix(1e6, 0)
	for minute := 120; minute >= 0; minute-- {
		one := sample{at: now.Add(-time.Duration(minute) * time.Minute), throughput: 150, p99: math.NaN()}
		if minute == 30 {
			one.throughput = math.NaN()
		}
		if minute < 10 || minute > 15 {
			kept.add(one)
		}
	}
	if n := len(kept.all()); n != 61-6 {
		t.Errorf("%d samples are kept", n)
	}
	all := plots(kept.all(), now, time.Minute)
	p, l := all[0], all[0].Lines[0]
	if p.Top != "200/s" || p.Period != "1 h 0 min" || l.Latest != "150/s" || strings.Count(l.Path, "M") != 3 ||
		!strings.HasPrefix(l.Path, "M0.0 25.0") || !strings.HasSuffix(l.Path, "L1000.0 25.0") {
		t.Errorf("got %+v", p)
	}
	if !strings.HasSuffix(p.Points, `[1000,"13:46:40","150/s"]]`) || !strings.Contains(p.Points, `[500,"13:16:40","–"]`) {
		t.Errorf("the values for the pointer are %s", p.Points)
	}
	if l := all[1].Lines[0]; l.Path != "" || l.Latest != "–" {
		t.Errorf("a figure that was never known: %+v", l)
	}
}
