package main

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// gatedWriter waits until its gate is closed.
type gatedWriter struct {
	gate chan struct{}
	strings.Builder
}

func (w *gatedWriter) Write(p []byte) (int, error) {
	<-w.gate
	return w.Builder.Write(p)
}

func TestLogThatHangsHoldsNobodyUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		to := &gatedWriter{gate: make(chan struct{})}
		w, began := &patientWriter{to: to}, time.Now()
		for _, line := range []string{"one\n", "two\n", strings.Repeat("x", logBacklog), "four\n"} {
			_, _ = w.Write([]byte(line))
		}
		close(to.gate)
		synctest.Wait()
		got := to.String()
		if time.Since(began) != logPatience || !strings.HasPrefix(got, "one\ntwo\ntime=") || !strings.HasSuffix(got, "lines=2\n") {
			t.Errorf("after %v: %.200q", time.Since(began), got)
		}
	})
}
