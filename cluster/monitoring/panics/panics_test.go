package panics

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
)

func caught(work func()) *Panic {
	err := func() (err error) {
		defer Catch(&err)
		work()
		return nil
	}()
	p, _ := err.(*Panic)
	return p
}

func outOfRange() { _ = []int{}[len(strings.Fields(""))] }

func nilMap() {
	var maps [1]map[int]int
	maps[0][0] = 1
}

func TestStackIsLoggedOncePerCommandAndPlace(t *testing.T) {
	var log bytes.Buffer
	r := NewRecorder(slog.New(slog.NewTextHandler(&log, nil)))
	for range 100 {
		r.Note("set", caught(outOfRange))
		r.Note("set", caught(func() { panic(caught(outOfRange)) }))
		r.Note("set", caught(nilMap))
		r.Note("get", caught(nilMap))
	}
	for text, want := range map[string]int{"panic: ": 3, "panics.outOfRange": 1, "panics.nilMap": 2} {
		if got := strings.Count(log.String(), text); got != want {
			t.Errorf("the log has %q %d times, want %d:\n%s", text, got, want, &log)
		}
	}
	if c := r.Counts(); len(c) != 2 || c[0].Command != "get" || c[0].Panics != 100 || c[1].Panics != 300 {
		t.Errorf("counts: %v", c)
	}
}

func TestPanicContinuesInATest(t *testing.T) {
	r := Default(slog.Default())
	p := caught(func() { r.Note("set", caught(outOfRange)) })
	if p == nil || !strings.Contains(p.Error(), "panics.outOfRange") {
		t.Errorf("got %v, want the first panic with its stack", p)
	}
}
