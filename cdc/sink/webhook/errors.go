package webhook

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"github.com/zankv/zankv/cdc/changefeed"
)

const (
	actionDown   = "Check that the server runs, and that this node reaches it. A proxy is used if the node's environment names one (HTTPS_PROXY, NO_PROXY)."
	actionConfig = "Correct the sink's URI."
	actionServer = "Check the server's log."
)

// secretError says that the secret or the token can't be read.
type secretError struct{ err error }

func (e *secretError) Error() string { return e.err.Error() }
func (e *secretError) Unwrap() error { return e.err }

func misconfigured(err error) *changefeed.Error {
	return &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeSinkConfig, Final: true, What: "the sink's URI can't be used", Action: actionConfig, Err: err}
}

// problem returns the error of a request that got no answer. It names only the host, because the rest
// of a webhook's URL is often a secret.
func (s *Sink) problem(err error) *changefeed.Error {
	e := &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeTargetDown, What: "no answer from " + s.config.URL.Host, Action: actionDown}
	if _, ok := errors.AsType[*secretError](err); ok {
		e.Code, e.What, e.Action = changefeed.CodeSinkConfig, "the webhook's secret or token can't be read", "Correct the file or variable that the sink's URI names, on each node."
	}
	if withURL, ok := errors.AsType[*url.Error](err); ok {
		err = withURL.Err
	}
	if errors.Is(err, context.DeadlineExceeded) {
		e.Code = changefeed.CodeSinkSlow
		err = fmt.Errorf("it took longer than %s", s.config.Timeout)
	}
	e.Err = err
	return e
}

// refused returns the error of a request that the server didn't accept.
func (s *Sink) refused(resp *http.Response) *changefeed.Error {
	e := &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeTargetRefused, Action: actionServer,
		What: fmt.Sprintf("%s answers %d %s", s.config.URL.Host, resp.StatusCode, http.StatusText(resp.StatusCode))}
	switch code := resp.StatusCode; {
	case code/100 == 3:
		e.Code, e.Action = changefeed.CodeSinkConfig, "Put the URL to which it redirects into the sink's URI: redirections aren't followed."
	case code == http.StatusUnauthorized || code == http.StatusForbidden:
		e.Code, e.Action = changefeed.CodeBrokerAuth, "Check zankv-token-file and zankv-secret-file in the sink's URI, and what the server expects."
	case code == http.StatusNotFound || code == http.StatusMethodNotAllowed || code == http.StatusGone:
		e.Code, e.Action = changefeed.CodeSinkConfig, "Correct the path in the sink's URI: it has to accept POST requests."
	case code == http.StatusConflict:
		e.Code, e.Action = changefeed.CodeFenced, "Nothing, if the changefeed was taken over by another node: 409 says that the receiver knows a later owner."
	case code == http.StatusRequestEntityTooLarge:
		e.Code, e.Action = changefeed.CodeMessageTooLarge, "Let the server accept larger requests, or say a smaller zankv-batch-bytes in the sink's URI. A single change isn't split."
	case code == http.StatusTooManyRequests || code == http.StatusServiceUnavailable:
		e.Code = changefeed.CodeTargetOverload
	}
	return e
}
