// Package problem has aliases for programs that import this path to examine the errors of
// replay.Client.
//
// Deprecated: Import github.com/zankv/zankv/cdc/client/problem.
package problem

import "github.com/zankv/zankv/cdc/client/problem"

// A refusal by a server, and its kind.
type (
	Error = problem.Error
	Kind  = problem.Kind
)

// The kinds of refusals.
const (
	Invalid    = problem.Invalid
	Elsewhere  = problem.Elsewhere
	Unknown    = problem.Unknown
	Gap        = problem.Gap
	Superseded = problem.Superseded
	NeedsSync  = problem.NeedsSync
	Clock      = problem.Clock
	Waits      = problem.Waits
	Overload   = problem.Overload
	Outcome    = problem.Outcome
	Refused    = problem.Refused
	History    = problem.History
)

// Of calls [problem.Of].
func Of(err error) (*Error, bool) { return problem.Of(err) }
