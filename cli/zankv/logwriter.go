package main

import (
	"bytes"
	"fmt"
	"io"
	"sync"
	"time"
)

const (
	// logPatience is how long a caller waits for its line to be written.
	logPatience = 100 * time.Millisecond
	// logBacklog bounds the bytes of lines that wait. Further ones are dropped and counted.
	logBacklog = 1 << 20
)

// patientWriter keeps a log on a disk that hangs, or a pipe that nobody reads, from stopping the node.
// Usually a line is written when Write returns, so none is lost when the process ends. If that takes too
// long, this line and the next ones wait in memory.
type patientWriter struct {
	to io.Writer
	mu struct {
		sync.Mutex
		busy    bool // a goroutine runs drain
		waiting []byte
		dropped int
	}
}

// Write implements io.Writer. It never fails: there is nowhere to report that.
func (w *patientWriter) Write(line []byte) (int, error) {
	w.mu.Lock()
	if w.mu.busy {
		defer w.mu.Unlock()
		if len(w.mu.waiting)+len(line) > logBacklog || w.mu.dropped > 0 {
			w.mu.dropped++
		} else {
			w.mu.waiting = append(w.mu.waiting, line...)
		}
		return len(line), nil
	}
	w.mu.busy = true
	w.mu.Unlock()
	done, own := make(chan struct{}), bytes.Clone(line)
	go func() {
		defer close(done)
		w.drain(own)
	}()
	late := time.NewTimer(logPatience)
	defer late.Stop()
	select {
	case <-done:
	case <-late.C:
	}
	return len(line), nil
}

// drain writes lines, and then those that have come meanwhile.
func (w *patientWriter) drain(lines []byte) {
	for more := true; more; {
		_, _ = w.to.Write(lines)
		w.mu.Lock()
		lines = w.mu.waiting
		if w.mu.dropped > 0 {
			lines = fmt.Appendf(lines, "time=%s level=WARN msg=\"the log couldn't be written, and lines were dropped\" lines=%d\n",
				time.Now().Format("2006-01-02T15:04:05.000Z07:00"), w.mu.dropped)
		}
		more = len(lines) > 0
		w.mu.busy, w.mu.waiting, w.mu.dropped = more, nil, 0
		w.mu.Unlock()
	}
}
