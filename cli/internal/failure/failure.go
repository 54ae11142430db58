package failure

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
)

// Failure is an error with its code.
type Failure struct {
	Code Code
	// Message describes the failure. Action is the remedy, or "" if the message makes it clear.
	Message, Action string
	// Stage and Cause are set if the failure is a changefeed's.
	Stage changefeed.Stage
	Cause changefeed.Code
	Err   error
}

func (f *Failure) Error() string { return f.Message }

// Unwrap returns the cause.
func (f *Failure) Unwrap() error { return f.Err }

// New returns a failure with a formatted message. It unwraps to the error given for %w.
func New(code Code, action, format string, args ...any) *Failure {
	err := fmt.Errorf(format, args...)
	return &Failure{Code: code, Message: err.Error(), Action: action, Err: errors.Unwrap(err)}
}

// Misuse returns err as a mistake in the command line, and nil for nil.
func Misuse(err error) error {
	if err == nil {
		return nil
	}
	return &Failure{Code: Usage, Message: err.Error(), Err: err}
}

// Interrupted explains what to do after Ctrl-C or SIGTERM, for a command that continues when it is
// repeated. It returns other errors as they are.
func Interrupted(err error) error {
	if errors.Is(err, context.Canceled) {
		return New(Error, "repeat the command: it continues", "interrupted")
	}
	return err
}

// Of returns an error as a Failure with the fitting code.
func Of(err error) *Failure {
	if found, ok := errors.AsType[*Failure](err); ok {
		f := *found
		f.Message = err.Error()
		return &f
	}
	f := &Failure{Code: Error, Message: err.Error(), Err: err}
	if problem, ok := errors.AsType[*feed.Error](err); ok {
		f.ofFeed(problem)
		return f
	}
	if problem, ok := errors.AsType[*changefeed.Error](err); ok {
		f.ofChangefeed(problem)
		return f
	}
	if problem, ok := errors.AsType[*admin.Error](err); ok {
		f.ofAdmin(problem)
		return f
	}
	if _, ok := errors.AsType[*event.Violation](err); ok {
		f.Code = Violation
		return f
	}
	for _, known := range sentinels {
		if errors.Is(err, known.err) {
			f.Code, f.Action = known.code, known.action
			break
		}
	}
	return f
}

var sentinels = []struct {
	err    error
	code   Code
	action string
}{
	{changefeed.ErrNotFound, NotFound, "see zankv-cdc changefeed list"},
	{changefeed.ErrExists, Exists, "choose another id, or update the existing changefeed"},
	{changefeed.ErrTaken, Conflict, "pause the changefeed first, and wait until no process owns the partition"},
	{changefeed.ErrFenced, Conflict, "somebody else changed it meanwhile: check its state, and try again"},
	{changefeed.ErrStale, Conflict, "somebody else changed it meanwhile: check its state, and try again"},
	{errUnanswered, Unavailable, "check that --nodes names the gRPC addresses of running nodes"},
}

func (f *Failure) ofFeed(problem *feed.Error) {
	switch problem.Kind {
	case feed.Compacted:
		f.Code, f.Action = Compacted, "begin at a later position or time"
	case feed.Unknown:
		f.Code, f.Action = NotFound, "check --namespace and --partition"
	case feed.Ahead:
		f.Code = Ahead
	case feed.Mismatch:
		f.Code, f.Action = Mismatch, "take the position from this cluster's own feed"
	default:
		f.Code, f.Action = Unavailable, "try again when a replica that has the position serves"
	}
}

func (f *Failure) ofChangefeed(problem *changefeed.Error) {
	f.Action, f.Stage, f.Cause = problem.Action, problem.Stage, problem.Code
	switch {
	case problem.Code == changefeed.CodeLogCompacted:
		f.Code = Compacted
	case problem.Code == changefeed.CodeCorrupt, problem.Code == changefeed.CodeSinkDiverged:
		f.Code = Violation
	case problem.Code == changefeed.CodeHistory:
		f.Code = Mismatch
	case problem.Final:
		f.Code = Invalid
	default:
		f.Code = Unavailable
	}
}

// actions has the action for each error code of a node's answer whose message doesn't say it.
var actions = map[admin.Code]string{
	admin.Exists:       "choose another id, or update the existing changefeed",
	admin.NotFound:     "see zankv-cdc changefeed list",
	admin.Stale:        "somebody else changed it meanwhile: check its state, and try again",
	admin.Taken:        "try again when its owner has released it",
	admin.NotPaused:    "pause it with zankv-cdc changefeed pause",
	admin.Unavailable:  "check that --nodes names the gRPC addresses of running nodes, and that these reach etcd",
	admin.NotSupported: "ask a node of a newer version",
}

func (f *Failure) ofAdmin(problem *admin.Error) {
	f.Action = actions[problem.Code]
	switch problem.Code {
	case admin.Exists:
		f.Code = Exists
	case admin.NotFound:
		f.Code = NotFound
	case admin.Invalid:
		f.Code = Invalid
	case admin.Stale, admin.Taken, admin.NotPaused:
		f.Code = Conflict
	case admin.Unavailable:
		f.Code = Unavailable
	case admin.NotSupported:
		f.Code = NotSupported
	}
}

// Print writes the failure as text. Each line begins with the command's name.
func (f *Failure) Print(w io.Writer, command string) {
	// A message may begin with its command's name. Without a subcommand, that is the program's.
	fmt.Fprintf(w, "%s: %s\n", command, strings.TrimPrefix(f.Message, command+": "))
	if f.Action != "" {
		fmt.Fprintf(w, "%s: %s\n", command, f.Action)
	}
}

// PrintJSON writes the failure as one line of JSON: {"error":{"code":…,"message":…,"action":…}}. A
// changefeed's failure also has stage and cause.
func (f *Failure) PrintJSON(w io.Writer) error {
	type body struct {
		Code    Code             `json:"code"`
		Message string           `json:"message"`
		Action  string           `json:"action,omitempty"`
		Stage   changefeed.Stage `json:"stage,omitempty"`
		Cause   changefeed.Code  `json:"cause,omitempty"`
	}
	encoder := json.NewEncoder(w)
	encoder.SetEscapeHTML(false)
	return encoder.Encode(struct {
		Error body `json:"error"`
	}{body{f.Code, f.Message, f.Action, f.Stage, f.Cause}})
}
