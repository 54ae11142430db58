package replay

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// compresses reports whether most of a catch-up's bytes were compressed.
func compresses(t *testing.T, s *source, w *Writer) bool {
	t.Helper()
	before := w.sink.Stats()
	catchUp(t, s, w)
	after := w.sink.Stats()
	return after.BytesSent-before.BytesSent < (after.BytesPlain-before.BytesPlain)/2
}

func TestCompressionOnlyWhereItPays(t *testing.T) {
	const slow = 20 * time.Millisecond
	for name, c := range map[string]struct {
		options string
		delay   time.Duration
		// Each n-th request spends transit on the line.
		transit, applying time.Duration
		n                 int64
		want              bool
	}{
		"near":              {n: 1},
		"near, slow target": {n: 1, applying: slow},
		"near, some late":   {n: 2, transit: slow},
		"narrow":            {n: 1, transit: slow, want: true},
		"distant":           {n: 1, delay: farFrom / 2, want: true},
		"limited":           {n: 1, options: "?bandwidth=1GiB", want: true},
		"turned off":        {n: 1, options: "?compression=none", delay: farFrom, transit: slow},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				target, s := newTarget(t, 1, 1, "crc16"), newSource(0, 1)
				target.delay = c.delay
				var requests atomic.Int64
				target.fault = func(call string, _, _ uint32) fault {
					if call == "apply" && requests.Add(1)%c.n == 0 {
						time.Sleep(c.transit + c.applying)
					}
					return fault{held: c.applying}
				}
				w, _ := begun(t, target, openSink(t, target, s, c.options), s, 8<<10)
				if got := compresses(t, s, w); got != c.want {
					t.Errorf("compressed: %v, want %v", got, c.want)
				}
				target.check(s)
			})
		})
	}
}

func TestLineThatHasBecomeWider(t *testing.T) {
	var l line
	now := time.Unix(0, 0)
	for range lateInARow {
		l.observeWait(1<<20, 100*time.Millisecond, now)
	}
	l.observeWait(1<<20, 0, now)
	if !l.slow(now.Add(narrowFor-1)) || l.slow(now.Add(narrowFor)) {
		t.Errorf("narrow until %v, want for %v", l.mu.narrowUntil.Sub(now), narrowFor)
	}
}
