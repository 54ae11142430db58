package partition

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/command/script"
)

// othersTurn is how long all scripts wait after a long one. Further calls of that script wait twice as long. So other
// writers, and then other scripts, get their writes committed between two calls of a script that loops.
const othersTurn = 250 * time.Millisecond

// scriptTurns holds scripts back after a long one. The zero value holds none.
type scriptTurns struct {
	long  string // the first argument of its call: a body, a SHA-1 or a function's name
	ended time.Time
}

// holds reports whether a request has to wait for others.
func (t *scriptTurns) holds(req *command.Request) bool {
	if t.long == "" {
		return false
	}
	passed := time.Since(t.ended)
	if passed >= 2*othersTurn {
		*t = scriptTurns{}
		return false
	}
	waits := func(q command.Queued) bool {
		return q.Spec.Flags&command.Scripted != 0 && q.Spec.Scope == command.ScopeKeys &&
			(passed < othersTurn || string(q.Args[1]) == t.long)
	}
	return waits(command.Queued{Spec: req.Spec, Args: req.Args}) || slices.ContainsFunc(req.Queue, waits)
}

// maybeYield gives the others their turn if the last request had a long script.
func (ld *leader) maybeYield() {
	s := &ld.evaluator.scripts
	if s.long == "" {
		return
	}
	ld.turns, s.long = scriptTurns{s.long, time.Now()}, ""
	for _, pause := range []time.Duration{othersTurn, 2 * othersTurn} {
		time.AfterFunc(pause, func() { ld.box.call(func() { ld.retry = true }) })
	}
}

var lastScriptTag atomic.Uint64

// Tag implements script.Tagged.
func (s *scripts) Tag() uint64 { return s.tag }

// killFrom is the age from which KillScript ends a script. Quick ones are spared.
const killFrom = 250 * time.Millisecond

// KillScript ends the script that is running, which then changes nothing. It reports whether there is one. Any
// goroutine may call it.
func (r *Replica) KillScript() bool { return script.Kill(r.evaluator.scripts.tag, killFrom) }
