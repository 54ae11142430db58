package worker

import (
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
)

func TestSlipping(t *testing.T) {
	for name, c := range map[string]struct {
		lag      func(second float64) float64
		from, to int // the seconds in which the link counts as falling behind
	}{
		"in step":         {lag: func(float64) float64 { return 1 }},
		"after an outage": {lag: func(s float64) float64 { return 3600 - s/2 }},
		"short bursts":    {lag: func(s float64) float64 { return float64(int(s) % 100) }},
		"too slow":        {lag: func(s float64) float64 { return s / 2 }, from: 126, to: 599},
		"it recovers":     {lag: func(s float64) float64 { return min(s, 600-s) }, from: 123, to: 360},
	} {
		var s slipping
		from, to := 0, 0
		for second := range 600 {
			if s.observe(time.Unix(int64(second), 0), c.lag(float64(second))) == 0 {
				continue
			}
			if to = second; from == 0 {
				from = second
			}
		}
		if from != c.from || to != c.to {
			t.Errorf("%s: from %d to %d, want from %d to %d", name, from, to, c.from, c.to)
		}
	}
}

func TestBusyEnds(t *testing.T) {
	var w window
	var m changefeed.Meter
	w.add(time.Unix(0, 0), &m, 0)
	m.SourceNanos.Add(int64(time.Second))
	m.SinkNanos.Add(int64(8 * time.Second))
	m.TargetNanos.Add(int64(2 * time.Second))
	w.add(time.Unix(10, 0), &m, 0)
	if source, target := w.busy(); source != 0.1 || target != 0.25 {
		t.Errorf("source %v, target %v", source, target)
	}
}
