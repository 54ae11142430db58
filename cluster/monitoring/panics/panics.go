// Package panics records the panics that a node has recovered from while it ran clients' commands.
//
// # Invariants
//
//  1. A Recorder logs the stack once for each command and place in the code, and counts every panic.
//  2. Its memory doesn't grow with the number of panics. It keeps no argument of a command.
//  3. Without a Recorder, a panic continues. So no test passes because of a recovery that it didn't ask for.
//
// A Recorder's methods may be called concurrently.
package panics

import (
	"fmt"
	"log/slog"
	"maps"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// Panic is a recovered panic, as an error.
type Panic struct {
	value any
	place string // file and line
	stack []byte
}

// Capture describes the result of recover. The deferred function must call it, because the stack is gone afterwards.
// A Panic that was raised again keeps its first stack.
func Capture(value any) *Panic {
	if p, ok := value.(*Panic); ok {
		return p
	}
	return &Panic{value: value, place: place(), stack: debug.Stack()}
}

// Catch turns a panic into a *Panic in err. It must be deferred directly.
func Catch(err *error) {
	if value := recover(); value != nil {
		*err = Capture(value)
	}
}

// Error implements error. The text has the stack, so it isn't for clients.
func (p *Panic) Error() string { return fmt.Sprintf("%v\n%s", p.value, p.stack) }

// place returns the line outside the runtime that has raised the current panic.
func place() string {
	var callers [32]uintptr
	frames, raised := runtime.CallersFrames(callers[:runtime.Callers(0, callers[:])]), false
	for more := true; more; {
		var f runtime.Frame
		f, more = frames.Next()
		inRuntime := strings.HasPrefix(f.Function, "runtime.") || strings.HasPrefix(f.Function, "internal/runtime/")
		if raised && !inRuntime {
			return fmt.Sprintf("%s:%d", f.File, f.Line)
		}
		raised = raised || f.Function == "runtime.gopanic"
	}
	return ""
}

// Message is logged with each stack. Whatever searches logs for the "panic: " of a crash finds it too.
const Message = "recovered from a panic: a command has a bug, please report it"

// Count is the number of one command's panics, and the time of the last one.
type Count struct {
	Command string
	Panics  uint64
	Last    time.Time
}

// Recorder counts and logs the panics of one node.
type Recorder struct {
	logger *slog.Logger
	mu     struct {
		sync.Mutex
		counts map[string]Count
		logged map[site]bool
	}
}

type site struct{ command, place string }

// NewRecorder returns a Recorder without panics.
func NewRecorder(logger *slog.Logger) *Recorder {
	r := &Recorder{logger: logger}
	r.mu.counts, r.mu.logged = map[string]Count{}, map[site]bool{}
	return r
}

// Default is NewRecorder, except in a test's process. There it returns nil, so that no test can overlook a panic.
func Default(logger *slog.Logger) *Recorder {
	if testing.Testing() {
		return nil
	}
	return NewRecorder(logger)
}

// Note records a panic. If r is nil, it raises the panic again. command must be a name from the program, such as a
// Spec's. A client's text would let the counts grow without bound, and anybody may read them.
func (r *Recorder) Note(command string, p *Panic) {
	if r == nil {
		panic(p)
	}
	at := site{command, p.place}
	r.mu.Lock()
	first := !r.mu.logged[at]
	r.mu.logged[at] = true
	r.mu.counts[command] = Count{Command: command, Panics: r.mu.counts[command].Panics + 1, Last: time.Now()}
	r.mu.Unlock()
	if first {
		value := fmt.Sprintf("%.200s", fmt.Sprint(p.value))
		r.logger.Error(Message, "command", command, "value", value, "stack", string(p.stack))
	}
}

// Counts returns the commands that have panicked, sorted by name. It returns none if r is nil.
func (r *Recorder) Counts() []Count {
	if r == nil {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.SortedFunc(maps.Values(r.mu.counts), func(a, b Count) int {
		return strings.Compare(a.Command, b.Command)
	})
}
