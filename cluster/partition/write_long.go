package partition

import (
	"sync"
	"time"
)

// A partition evaluates one write at a time, so a long one holds up all others, and its replica applies nothing
// meanwhile. That looks like a hung disk unless the command is named.

const (
	longCommand = 2 * time.Second
	// longShownFor is how long a command is reported after its end.
	longShownFor = time.Minute
	longKeyBytes = 100
)

// LongCommand is a write whose evaluation has taken at least two seconds.
type LongCommand struct {
	Name, Key string
	Script    string // its SHA-1, or the name of a function; "" for other commands
	Took      time.Duration
	Running   bool
}

// walks times scripts, and the commands that walk over elements. Others read a bounded number of rows, and pay nothing
// for it.
type walks struct {
	// The replica's goroutine owns these two. noted says that the current command is timed.
	evaluating, noted bool

	mu      sync.Mutex
	name    string
	key     []byte
	script  string
	began   time.Time // zero between commands
	last    LongCommand
	lastEnd time.Time
}

// noteWalk begins to time the current command, unless that has been done.
func (eval *evaluator) noteWalk() {
	w, c := &eval.walks, &eval.ctx
	if w.noted || !w.evaluating {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.noted, w.name, w.key, w.began = true, c.Spec.Name, w.key[:0], time.Now()
	var at [1]int
	if keys := c.Spec.KeyPositions(at[:0], c.Args); len(keys) > 0 {
		key := c.Args[keys[0]]
		w.key = append(w.key, key[:min(len(key), longKeyBytes)]...)
	}
}

// noteScript is noteWalk for a script.
func (eval *evaluator) noteScript(name string) {
	eval.noteWalk()
	w := &eval.walks
	w.mu.Lock()
	defer w.mu.Unlock()
	w.name, w.script = eval.ctx.Spec.Name, name
}

// end ends the timing of the current command, if it has begun.
func (w *walks) end() {
	if w.evaluating = false; !w.noted {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if took := time.Since(w.began); took >= longCommand {
		w.last, w.lastEnd = LongCommand{Name: w.name, Key: string(w.key), Script: w.script, Took: took}, time.Now()
	}
	w.noted, w.began, w.script = false, time.Time{}, ""
}

// LongCommand returns the long command that runs, or that has ended within the last minute. It never waits for
// the command.
func (r *Replica) LongCommand() (c LongCommand, ok bool) {
	w := &r.evaluator.walks
	w.mu.Lock()
	defer w.mu.Unlock()
	if took := time.Since(w.began); !w.began.IsZero() && took >= longCommand {
		return LongCommand{Name: w.name, Key: string(w.key), Script: w.script, Took: took, Running: true}, true
	}
	return w.last, time.Since(w.lastEnd) < longShownFor
}
