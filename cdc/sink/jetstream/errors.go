package jetstream

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/zankv/zankv/cdc/changefeed"
)

const (
	actionDown   = "Check that NATS runs, and that this node reaches the host and port in the sink's URI. A server that wants encryption needs tls=true there."
	actionAuth   = "Check the login in the sink's URI, and the user's rights: to publish to the subject and to $JS.API.>, and to subscribe to _INBOX.>."
	actionFenced = "Nothing, if the changefeed was taken over by another node. Otherwise check that nothing else " +
		"publishes to the subject. If the cluster's metadata was recreated, so that claims count from the " +
		"beginning again, name another subject in the sink's URI."
	actionConfig = "Correct the sink's URI."
	actionRoom   = "Give JetStream more disk space, or the stream a limit at which it drops old messages (max-age, max-bytes)."
	actionStream = "Check the stream (nats stream info). Create it manually, or let the changefeed do it (create=true)."
)

// storageCodes are those of JetStream's errors that say that there is no room.
var storageCodes = []jetstream.ErrorCode{10023, 10028, 10047, 10077, 10110, 10122}

// secretError says that a secret can't be read.
type secretError struct{ err error }

func (e *secretError) Error() string { return "the login: " + e.err.Error() }
func (e *secretError) Unwrap() error { return e.err }

func isMissing(err error) bool { return errors.Is(err, jetstream.ErrStreamNotFound) }

// codeWrongLastID is JetStream's code for a message that expects another one before it.
const codeWrongLastID = 10070

// isOvertaken reports whether a message was refused because another one came before it.
func isOvertaken(err error) bool {
	code := codeOf(err)
	return code == codeWrongLastID || code == jetstream.JSErrCodeStreamWrongLastSequence
}

// isUnderWay reports whether a message was refused because another one of its subject is being stored.
func isUnderWay(err error) bool {
	return codeOf(err) == jetstream.JSErrCodeStreamWrongLastSequenceConstant
}

func codeOf(err error) jetstream.ErrorCode {
	if e, ok := errors.AsType[jetstream.JetStreamError](err); ok && e.APIError() != nil {
		return e.APIError().ErrorCode
	}
	return 0
}

// problem returns the error that the operator reads.
func problem(err error, what string) *changefeed.Error {
	if already, ok := errors.AsType[*changefeed.Error](err); ok {
		return already
	}
	e := &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeBrokerDown, What: what, Action: actionDown, Err: err}
	_, secret := errors.AsType[*secretError](err)
	is := func(all ...error) bool {
		return slices.ContainsFunc(all, func(one error) bool { return errors.Is(err, one) })
	}
	switch {
	case secret, is(nats.ErrAuthorization, nats.ErrAuthExpired, nats.ErrAuthRevoked, nats.ErrPermissionViolation):
		e.Code, e.Action = changefeed.CodeBrokerAuth, actionAuth
	case is(jetstream.ErrJetStreamNotEnabled, jetstream.ErrJetStreamNotEnabledForAccount, nats.ErrNoResponders):
		e.Code, e.Action = changefeed.CodeSinkConfig, "Let the server run JetStream (nats-server -js), and allow it for the account."
	case isOvertaken(err):
		e.Code, e.Action = changefeed.CodeFenced, actionFenced
	case slices.Contains(storageCodes, codeOf(err)):
		e.Code, e.Action = changefeed.CodeSinkStorage, actionRoom
	case codeOf(err) != 0, is(jetstream.ErrNoStreamResponse):
		e.Code, e.Action = changefeed.CodeTopic, actionStream
	case is(context.DeadlineExceeded, nats.ErrTimeout):
		e.Code = changefeed.CodeBrokerSlow
	}
	return e
}

func misconfigured(err error) *changefeed.Error {
	return &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeSinkConfig, Final: true, What: "the sink's URI can't be used", Action: actionConfig, Err: err}
}

func fenced(by, epoch uint64) *changefeed.Error {
	return &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeFenced, Action: actionFenced,
		What: fmt.Sprintf("the subject was taken over by the claim of epoch %d: this one is of epoch %d", by, epoch)}
}

func foreign(subject string) *changefeed.Error {
	return &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeSinkDiverged, Final: true, What: "subject " + subject + " has messages of other programs",
		Action: "Name a subject in the sink's URI that nothing else publishes to."}
}

// checkRetention refuses a stream that removes a message when it is consumed. The subject's last message
// tells a new owner where to continue, and JetStream which message may come next.
func checkRetention(c *jetstream.StreamConfig) error {
	if c.Retention == jetstream.LimitsPolicy {
		return nil
	}
	return &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeSinkUnfit, Final: true,
		What:   fmt.Sprintf("stream %s of NATS has the retention %s, with which changes would repeat", c.Name, c.Retention),
		Action: "Use a stream with the retention Limits. A work queue or an interest stream can name that one as its source."}
}
