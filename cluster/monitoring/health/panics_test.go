package health

import (
	"strings"
	"testing"
	"time"
)

func TestPanicsAreNamedForAnHour(t *testing.T) {
	now := time.Unix(1e9, 0)
	p := &Picture{Node: 1, Now: now, Panics: []Panic{
		{"append", now.Add(-panicsLast)}, {"get", now.Add(-panicsLast - time.Second)}, {"sort", now},
	}}
	r := new(Watch).Judge(p)
	if len(r.Findings) != 1 || r.Findings[0].Code != CommandPanic || !r.Ready || !r.Healthy() ||
		!strings.Contains(r.Findings[0].Reason, "in APPEND, SORT;") {
		t.Errorf("got %+v", r)
	}
	p.Now = now.Add(panicsLast + time.Second)
	if r := new(Watch).Judge(p); len(r.Findings) != 0 {
		t.Errorf("an hour later: %+v", r)
	}
}
