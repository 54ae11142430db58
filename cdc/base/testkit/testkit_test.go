package testkit

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"
)

// ended records the failure that would end a test.
type ended struct {
	testing.TB
	message string
}

func (e *ended) Fatalf(format string, args ...any) { e.message = fmt.Sprintf(format, args...) }

func TestAwait(t *testing.T) {
	Bubble(t, func(t *testing.T) {
		start := time.Now()
		Eventually(t, "a minute", func() bool { return time.Since(start) >= time.Minute })
		if took := time.Since(start); took < time.Minute || took > time.Minute+50*time.Millisecond {
			t.Errorf("waited %v for a minute", took)
		}

		e, start := &ended{TB: t}, time.Now()
		Await(e, "a leader", func() error { return errors.New("no quorum") })
		if took := time.Since(start); took != Patience || !strings.Contains(e.message, "a leader") || !strings.Contains(e.message, "no quorum") {
			t.Errorf("gave up after %v with %q", took, e.message)
		}
	})
}

func TestRounds(t *testing.T) {
	for effort, want := range map[string]int{"": 7, "30": 210} {
		t.Setenv("ZANKV_EFFORT", effort)
		if got := Rounds(t, 7); got != want {
			t.Errorf("ZANKV_EFFORT=%q: %d rounds, want %d", effort, got, want)
		}
	}
	t.Setenv("ZANKV_EFFORT", "0")
	e := &ended{TB: t}
	if Rounds(e, 7); e.message == "" {
		t.Error("ZANKV_EFFORT=0 is accepted, and would run no round")
	}
}
