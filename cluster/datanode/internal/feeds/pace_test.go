package feeds

import (
	"testing"
	"time"
)

func TestBusyPartitionWakesOncePerPeriod(t *testing.T) {
	var p wakePace
	at := func(ms int64) time.Time { return time.UnixMilli(1_000_000 + ms) }
	for _, step := range []struct{ woken, changes, due int64 }{
		{3, 1, 5}, {5, 8, 7}, {7, 1, 20}, {21, 500, 40}, {40, 1, 42}, {1005, 1, 1007},
	} {
		p.wake(at(step.woken))
		p.changes += int(step.changes)
		if got := p.due(); !got.Equal(at(step.due)) {
			t.Errorf("%+v: due after %v", step, got.Sub(at(0)))
		}
	}
}
