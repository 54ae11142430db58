package partition

import (
	"errors"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/monitoring/panics"
)

// panics.Catch turns a command's panic into an error of its evaluation. DESIGN.md has the reasons.

// internalError is the reply to a request whose evaluation has panicked.
type internalError string

func (e internalError) Error() string { return string(e) }

// notePanic records err if it is a panic, and returns the client's error. Otherwise it returns "". partial says
// that another partition may have made a part of the request's changes.
func notePanic(to *panics.Recorder, err error, name string, partial bool) internalError {
	if err == nil {
		return ""
	}
	p, ok := errors.AsType[*panics.Panic](err)
	if !ok {
		return ""
	}
	to.Note(name, p)
	return internalError(command.InternalError(name, partial))
}

// spreads reports whether a write may have other shares than the one that this partition evaluates at the moment.
func spreads(spec *command.Spec, singlePartition bool) bool {
	return spec.Flags&command.Write != 0 &&
		(spec.Scope == command.ScopeNamespace || spec.Gather != command.GatherNone && !singlePartition)
}

// noteEvaluationPanic is notePanic for the command that the evaluator has begun last. In a transaction or a script,
// that is the one with the bug. Commands keep state in their contexts, so those are replaced.
func (eval *evaluator) noteEvaluationPanic(err error, partial bool) internalError {
	reply := notePanic(eval.opts.Panics, err, eval.tx.command, partial)
	if reply != "" {
		eval.resetContexts()
	}
	return reply
}
