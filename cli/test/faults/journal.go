package faults

import (
	"bytes"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"testing"
	"time"
)

// journal collects the logs of all processes.
type journal struct {
	began time.Time
	mu    sync.Mutex
	text  bytes.Buffer
	ended bool
}

// newJournal returns a journal that is printed if the test fails, or if ZANKV_LOGS is set.
func newJournal(t *testing.T) *journal {
	j := &journal{began: time.Now()}
	t.Cleanup(func() {
		if t.Failed() || os.Getenv("ZANKV_LOGS") != "" {
			t.Log("the logs, with the seconds since the start:\n" + j.String())
		}
	})
	return j
}

func (j *journal) String() string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.text.String()
}

// end drops all later lines.
func (j *journal) end() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.ended = true
}

// logger returns the logger of one process.
func (j *journal) logger(process string) *slog.Logger {
	return slog.New(slog.NewTextHandler(journalWriter{j, process}, &slog.HandlerOptions{
		ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
			if a.Key == slog.TimeKey {
				return slog.Attr{}
			}
			return a
		},
	}))
}

// journalWriter puts the time and the name of a process before each of its lines.
type journalWriter struct {
	*journal
	process string
}

func (w journalWriter) Write(line []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.ended {
		fmt.Fprintf(&w.text, "%8.3f %-6s %s", time.Since(w.began).Seconds(), w.process, line)
	}
	return len(line), nil
}
