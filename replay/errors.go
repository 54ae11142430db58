package replay

import (
	"errors"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cdc/client/problem"
)

// verdict classifies the error of a call.
type verdict struct {
	code  changefeed.Code
	doubt bool // the call may have taken effect
}

// verdicts classifies the problems that a target node reports.
var verdicts = map[problem.Kind]verdict{
	problem.Invalid:    {code: changefeed.CodeTargetRefused},
	problem.Elsewhere:  {code: changefeed.CodeTargetDown},
	problem.Unknown:    {code: changefeed.CodeTargetConfig},
	problem.Gap:        {code: changefeed.CodeTargetGap},
	problem.Superseded: {code: changefeed.CodeFenced},
	problem.NeedsSync:  {code: changefeed.CodeNeedsSync},
	problem.Clock:      {code: changefeed.CodeClock},
	problem.Waits:      {code: changefeed.CodeTargetWaits},
	problem.Overload:   {code: changefeed.CodeTargetOverload},
	problem.Outcome:    {code: changefeed.CodeTargetDown, doubt: true},
	problem.Refused:    {code: changefeed.CodeTargetRefused},
	problem.History:    {code: changefeed.CodeNeedsSync},
}

// judge classifies the error of a call. If the error doesn't come from a server, the request may
// have been lost, or only its answer, so the outcome is in doubt.
func judge(err error) verdict {
	if errors.Is(err, client.ErrNoLeader) {
		return verdict{code: changefeed.CodeTargetDown}
	}
	if known, ok := errors.AsType[*changefeed.Error](err); ok {
		return verdict{code: known.Code}
	}
	if p, ok := problem.Of(err); ok {
		return verdicts[p.Kind]
	}
	switch status.Code(err) {
	case codes.Unimplemented:
		return verdict{code: changefeed.CodeTargetConfig}
	// gRPC itself refused the message, because it is too large or can't be parsed.
	case codes.InvalidArgument, codes.ResourceExhausted, codes.Internal:
		return verdict{code: changefeed.CodeTargetRefused, doubt: true}
	}
	return verdict{code: changefeed.CodeTargetDown, doubt: true}
}

// failure returns the error that the operator reads.
func failure(err error, format string, args ...any) *changefeed.Error {
	if known, ok := errors.AsType[*changefeed.Error](err); ok {
		return known
	}
	if errors.Is(err, direct.ErrClosed) {
		return &changefeed.Error{
			Stage: changefeed.StageSink, Code: changefeed.CodeInternal, What: "the client of the cluster was closed",
		}
	}
	e := &changefeed.Error{Stage: changefeed.StageSink, Code: judge(err).code, What: fmt.Sprintf(format, args...), Err: err}
	if p, ok := problem.Of(err); ok && p.Kind == problem.Clock {
		e.What += fmt.Sprintf(": the target takes no change that is %s ahead of its clock", p.Offset)
	}
	if status.Code(err) == codes.Unimplemented {
		e.Action = "name the gRPC addresses of data nodes whose version takes other clusters' changes"
	}
	return e
}

const actionURI = "correct the sink URI: zankv://HOST:GRPC[,HOST:GRPC…][?namespace=NAME&bandwidth=50MiB&compression=zstd|none&range-bytes=1MiB&idle=10s]"

// misconfigured returns an error that only a change of the changefeed's definition resolves.
func misconfigured(err error) *changefeed.Error {
	return &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeSinkConfig, Final: true, What: "the sink's URI can't be used", Action: actionURI, Err: err}
}

// errClosed returns the error for calls to a closed writer.
func errClosed() *changefeed.Error {
	return &changefeed.Error{Code: changefeed.CodeInternal, What: "the writer was closed", Action: "open another one"}
}
