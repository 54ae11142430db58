// Package reading tells the person at a terminal how far a long read of the log has come.
package reading

import (
	"context"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cdc/base/bytesize"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/feed"
	"github.com/zankv/zankv/cli/internal/term"
)

// A read is long if less than half of it is done after a second.
const every, longBelow = time.Second, 0.5

// Meter shows the progress of a long read, and nothing for a short one. Its methods may be called from any goroutine.
// A nil Meter shows nothing.
type Meter struct {
	terminal io.Writer

	mu    sync.Mutex
	parts []*Part
	said  bool // that the read is long
	shown bool // the progress line is on the screen
	// inLine says that other output has left the cursor within a line.
	inLine bool
}

// Show starts a Meter on a terminal. end removes its line.
func Show(terminal io.Writer) (m *Meter, end func()) {
	m = &Meter{terminal: terminal}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for wait.For(ctx, every) == nil {
			m.draw()
		}
		_, _ = m.Beside(io.Discard).Write(nil)
	})
	return m, func() {
		cancel()
		running.Wait()
	}
}

// Part is the progress in one partition's log. A nil Part ignores it.
type Part struct {
	entries, bytes float64
	done           atomic.Uint64
}

// Add announces that a log is read from the event after an index to its end.
func (m *Meter) Add(log feed.Extent, after uint64) *Part {
	if m == nil || log.Last <= max(after, log.Oldest) {
		return nil
	}
	p := &Part{entries: float64(log.Last - after)}
	p.bytes = float64(log.Bytes) * p.entries / float64(log.Last-log.Oldest)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.parts = append(m.parts, p)
	return p
}

// Read counts an item.
func (p *Part) Read(item *feed.Item) {
	if p != nil && item.Event != nil {
		p.done.Add(item.Stamp.Position.Index - item.Stamp.Prev.Index)
	}
}

// End says that no more of the log is read.
func (p *Part) End() {
	if p != nil {
		p.done.Store(uint64(p.entries))
	}
}

func (m *Meter) draw() {
	m.mu.Lock()
	defer m.mu.Unlock()
	var done, all float64
	for _, p := range m.parts {
		done, all = done+p.bytes*min(float64(p.done.Load())/p.entries, 1), all+p.bytes
	}
	if m.clearLocked(); m.inLine || done >= all || !m.said && done >= longBelow*all {
		return
	}
	size := bytesize.Text(int64(all))
	if !m.said {
		fmt.Fprintf(m.terminal, "Up to %s of log have to be read. --since shortens that, as in --since 10m.\n", size)
	}
	fmt.Fprintf(m.terminal, "read %s of %s (%d %%)", bytesize.Text(int64(done)), size, int(100*done/all))
	m.said, m.shown = true, true
}

func (m *Meter) clearLocked() {
	if m.shown {
		fmt.Fprint(m.terminal, term.Line)
	}
	m.shown = false
}

// Beside wraps a writer to the Meter's terminal, so that its text doesn't mix with the progress line.
func (m *Meter) Beside(w io.Writer) io.Writer { return beside{m, w} }

type beside struct {
	m *Meter
	w io.Writer
}

func (b beside) Write(text []byte) (int, error) {
	b.m.mu.Lock()
	defer b.m.mu.Unlock()
	if b.m.clearLocked(); len(text) > 0 {
		b.m.inLine = text[len(text)-1] != '\n'
	}
	return b.w.Write(text)
}
