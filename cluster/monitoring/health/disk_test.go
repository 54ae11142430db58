package health

import "testing"

func TestFindingsOfPaceAndRetention(t *testing.T) {
	for code, change := range map[Code]func(*Picture){
		DiskHung:     func(p *Picture) { p.Pace = Pace{Hung: "a write to the log", Slow: true} },
		DiskSlow:     func(p *Picture) { p.Pace.Slow = true },
		NodeSlow:     func(p *Picture) { p.Lag.Cause = "disk" },
		LineCut:      func(p *Picture) { p.Cut = []uint64{p.Node} },
		LogDamaged:   func(p *Picture) { p.LogDamaged, p.LogDamagedAt = "wal/1.wal", p.Now },
		RetentionCut: func(p *Picture) { p.LogCutTo = 8 << 20 },
	} {
		var w Watch
		p := picture(0)
		change(p)
		if r := w.Judge(p); len(r.Findings) != 1 || r.Findings[0].Code != code || !r.Ready {
			t.Errorf("got %s, ready: %t; want %s, ready", found(r), r.Ready, code)
		}
	}
}
