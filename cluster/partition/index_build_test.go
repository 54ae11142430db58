package partition

import (
	"runtime"
	"testing"
	"time"
)

func TestBuildPace(t *testing.T) {
	cores := runtime.GOMAXPROCS(0)
	took := time.Duration(cores) * time.Millisecond // a millisecond of the whole node
	now, work := time.Unix(1000, 0), uint64(0)
	p := &BuildPace{Work: func() uint64 { return work }}
	if got := (*BuildPace)(nil).after(took, now); got != 3*took {
		t.Errorf("without a pace: a pause of %s after %s, want three times as long", got, took)
	}
	for i := range cores {
		if got := p.after(took, now); got != 0 {
			t.Errorf("idle node: slice %d of %d at once pauses for %s", i+1, cores, got)
		}
	}
	if got := p.after(took, now); got != time.Millisecond {
		t.Errorf("idle node: a slice more than cores pauses for %s, want 1ms", got)
	}
	now = now.Add(time.Hour) // idle time is no credit
	work++                   // the later slices find no further work, and still count as busy
	for i := 1; i <= cores; i++ {
		want := max(time.Duration(10*i)*time.Millisecond-took, 3*took)
		if got := p.after(took, now); got != want {
			t.Errorf("busy node: slice %d pauses for %s, want %s", i, got, want)
		}
	}
}
