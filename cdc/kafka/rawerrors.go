package kafka

import (
	"context"
	"errors"
	"slices"
	"strings"

	kafkago "github.com/segmentio/kafka-go"

	"github.com/zankv/zankv/cdc/changefeed"
)

// The errors of a RawClient and of its topics, for errors.Is. Any other error is temporary. Each
// error's text is one line that ends with the remedy. errors.As finds a *changefeed.Error in it,
// which has the remedy apart.
var (
	// ErrNoTopic says that the topic is missing, was recreated, or lost acknowledged records.
	ErrNoTopic = errors.New("kafka: the topic is gone")
	// ErrOutOfRange says that an offset has expired or lies beyond the partition's end.
	ErrOutOfRange = errors.New("kafka: the offset is out of range")
	// ErrRefused says that somebody has to change the URI, the topic or the brokers' settings.
	ErrRefused = errors.New("kafka: refused")
)

// rawError is an error of a RawClient.
type rawError struct {
	kind    error // for errors.Is; may be nil
	problem *changefeed.Error
}

func (e *rawError) Error() string { return "kafka: " + e.problem.What + ": " + e.problem.Action }

func (e *rawError) Is(target error) bool { return target == e.kind }
func (e *rawError) Unwrap() error        { return e.problem }

// unusable returns an error about a topic.
func unusable(kind error, what, remedy string) error {
	return &rawError{kind, &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeTopic,
		What: what, Action: remedy}}
}

// denied returns the error for missing rights.
func (c *RawClient) denied(rights string) error {
	who := "this client"
	if c.config.SASL.User != "" {
		who = "user " + c.config.SASL.User
	}
	return &rawError{ErrRefused, &changefeed.Error{Stage: changefeed.StageBroker, Code: changefeed.CodeBrokerAuth,
		What: who + " lacks " + rights, Action: actionGrant}}
}

// explain turns the error of a request into one line with a remedy.
func (c *RawClient) explain(err error, format string, args ...any) error {
	if already, ok := errors.AsType[*rawError](err); ok {
		return already
	}
	// An error has a line for each broker, and a last one if the retries ran out of time.
	var causes []string
	for line := range strings.SplitSeq(err.Error(), "\n") {
		if len(causes) == 0 || !slices.Contains(causes, line) && !strings.Contains(line, "deadline exceeded") {
			causes = append(causes, line)
		}
	}
	text := strings.Join(causes, "; ")
	var refused kafkago.Error
	if errors.As(err, &refused) { // kafka-go's descriptions are long, and some are misleading
		text = strings.ReplaceAll(text, refused.Error(), refused.Title())
	}
	p := problem(err, format, args...)
	return &rawError{c.kindOf(err), &changefeed.Error{Stage: p.Stage, Code: p.Code, Action: p.Action,
		What: p.What + ": " + strings.TrimSuffix(text, ".")}}
}

// kindOf returns what errors.Is finds in a request's error; nil if that is temporary.
func (c *RawClient) kindOf(err error) error {
	switch v := judge(err); {
	case errors.Is(err, context.Canceled):
		return context.Canceled
	case errors.Is(err, errOffset):
		return ErrOutOfRange
	case errors.Is(err, errTruncated):
		return ErrNoTopic
	case v.cause >= setup, v.cause == setupAtFirst && !c.cluster.reached.Load():
		return ErrRefused
	}
	return nil
}
