package term

import (
	"fmt"
	"io"
	"sync"
	"time"
)

// seldom is the time between two lines if nobody sees them at once, as in the log of a nightly
// job.
const seldom = 30 * time.Second

// Display prints lines for the operator, and a progress line below them. On a terminal the
// progress line is updated every second. Elsewhere it is printed every 30 seconds. Its methods may
// be called from any goroutine.
type Display struct {
	w    io.Writer
	live bool
	line func() string
	stop chan struct{}
	over chan struct{}

	mu    sync.Mutex // guards writes to w
	ended bool
}

// ShowProgress starts a Display on w. line returns the progress line. The caller must call End.
func ShowProgress(w io.Writer, line func() string) *Display {
	d := &Display{w: w, live: Is(w), line: line, stop: make(chan struct{}), over: make(chan struct{})}
	go d.run()
	return d
}

func (d *Display) run() {
	defer close(d.over)
	every := seldom
	if d.live {
		every = time.Second
	}
	tick := time.NewTicker(every)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			d.update()
		case <-d.stop:
			return
		}
	}
}

func (d *Display) update() {
	line := d.line()
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.live {
		fmt.Fprint(d.w, Line, line)
	} else {
		fmt.Fprintln(d.w, line)
	}
}

// Say prints a line. The progress line moves below it.
func (d *Display) Say(line string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.live {
		fmt.Fprint(d.w, Line)
	}
	fmt.Fprintln(d.w, line)
}

// End removes the progress line. Say still works, and End may be called again.
func (d *Display) End() {
	d.mu.Lock()
	ended := d.ended
	d.ended = true
	d.mu.Unlock()
	if ended {
		return
	}
	close(d.stop)
	<-d.over
	if d.live {
		fmt.Fprint(d.w, Line)
	}
}

// Limited returns the end of a progress line if a job spends most of its time waiting for an option's limit, and
// otherwise "". rate and limit have the same unit, and a limit of 0 is none.
func Limited(rate float64, option string, limit int64) string {
	if limit == 0 || rate < float64(limit)/2 {
		return ""
	}
	return fmt.Sprintf("; %s %d limits it, 0 doesn't", option, limit)
}
