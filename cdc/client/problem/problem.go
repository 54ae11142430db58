// Package problem has the errors with which one cluster refuses another's call. Each has a kind for
// the caller's program, details, and a text for people.
//
// An error travels as the detail of a gRPC status (replay.proto, Problem). A server returns an
// *Error, and the caller gets it back with Of.
package problem

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/client/replaypb"
)

// Kind tells the caller how to react. The numbers are those of Problem.Kind in replay.proto.
type Kind uint8

const (
	// Invalid: the request is malformed, so the same call will always fail.
	Invalid Kind = Kind(replaypb.Problem_INVALID)
	// Elsewhere: another node leads the partition. Leader names it, if known.
	Elsewhere Kind = Kind(replaypb.Problem_ELSEWHERE)
	// Unknown: the cluster has no such namespace or partition.
	Unknown Kind = Kind(replaypb.Problem_UNKNOWN)
	// Gap: the range doesn't begin at the target's checkpoint, which is in Place.
	Gap Kind = Kind(replaypb.Problem_GAP)
	// Superseded: another full sync has begun from another base.
	Superseded Kind = Kind(replaypb.Problem_SUPERSEDED)
	// NeedsSync: the log can't continue from the checkpoint, so a full sync is needed.
	NeedsSync Kind = Kind(replaypb.Problem_NEEDS_SYNC)
	// Clock: a version is too far ahead of the server's clock. Offset says how far.
	Clock Kind = Kind(replaypb.Problem_CLOCK)
	// Waits: a third cluster's change has to arrive first. Send the same request again later.
	Waits Kind = Kind(replaypb.Problem_WAITS)
	// Overload: the server has too much to do. Send the same request again later.
	Overload Kind = Kind(replaypb.Problem_OVERLOAD)
	// Outcome: it isn't known whether the request took effect. Open tells.
	Outcome Kind = Kind(replaypb.Problem_OUTCOME)
	// Refused: the request contradicts the server's state. The text explains how.
	Refused Kind = Kind(replaypb.Problem_REFUSED)
	// History: the checkpoint belongs to another history of the sender, so a full sync is needed.
	History Kind = Kind(replaypb.Problem_HISTORY)
)

// codesOf maps each kind to its gRPC status code.
var codesOf = map[Kind]codes.Code{
	Invalid: codes.InvalidArgument, Elsewhere: codes.Unavailable, Unknown: codes.NotFound, Gap: codes.FailedPrecondition,
	Superseded: codes.FailedPrecondition, NeedsSync: codes.FailedPrecondition, Clock: codes.FailedPrecondition, Waits: codes.Unavailable,
	Overload: codes.ResourceExhausted, Outcome: codes.Aborted, Refused: codes.FailedPrecondition, History: codes.FailedPrecondition,
}

// String returns the kind's name, as used in metrics.
func (k Kind) String() string {
	if name, ok := replaypb.Problem_Kind_name[int32(k)]; ok {
		return name
	}
	return fmt.Sprintf("KIND_%d", uint8(k))
}

// Error is a refusal by a server. The call changed nothing, except perhaps if Kind is Outcome.
type Error struct {
	Kind Kind
	// Leader, for Elsewhere, is the leader's gRPC address, or "" if unknown.
	Leader string
	// Place is the sender's checkpoint, if the server sent it.
	Place *replaypb.OpenResponse
	// Offset, for Clock, is how far the version is ahead of the server's clock.
	Offset time.Duration
	What   string
}

func (e *Error) Error() string { return e.What }

// New returns an Error without details.
func New(kind Kind, format string, args ...any) *Error {
	return &Error{Kind: kind, What: fmt.Sprintf(format, args...)}
}

// maxWhat limits the text, so that a status always fits into gRPC's headers.
const maxWhat = 2 << 10

// GRPCStatus returns the status that gRPC sends.
func (e *Error) GRPCStatus() *status.Status {
	what := strings.ToValidUTF8(e.What[:min(len(e.What), maxWhat)], "?")
	code, ok := codesOf[e.Kind]
	if !ok {
		code = codes.Internal
	}
	st := status.New(code, what)
	detail := &replaypb.Problem{Kind: replaypb.Problem_Kind(e.Kind), Leader: e.Leader, Place: e.Place, OffsetMs: e.Offset.Milliseconds()}
	if with, err := st.WithDetails(detail); err == nil {
		return with
	}
	return st
}

// Of returns the problem in the error of a call, or in an error of this process. False means that
// no server reported a problem. The request or its answer may have been lost, so the outcome is
// unknown.
func Of(err error) (*Error, bool) {
	if known, ok := errors.AsType[*Error](err); ok {
		return known, true
	}
	st, ok := status.FromError(err)
	if !ok {
		return nil, false
	}
	for _, detail := range st.Details() {
		if p, ok := detail.(*replaypb.Problem); ok {
			return &Error{
				Kind: kindOf(p.Kind), Leader: p.Leader, Place: p.Place, Offset: offset(p.OffsetMs), What: st.Message(),
			}, true
		}
	}
	return nil, false
}

// kindOf maps kinds of a newer server to Refused. People can still read the text.
func kindOf(k replaypb.Problem_Kind) Kind {
	if k < 0 || k > math.MaxUint8 {
		return Refused
	}
	if _, ok := codesOf[Kind(k)]; !ok {
		return Refused
	}
	return Kind(k)
}

func offset(ms int64) time.Duration {
	const most = math.MaxInt64 / int64(time.Millisecond)
	return time.Duration(min(max(ms, -most), most)) * time.Millisecond
}
