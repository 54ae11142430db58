package kafka

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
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

const remedyRights = "grant the missing rights with kafka-acls.sh --add"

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
		What: who + " lacks " + rights, Action: remedyRights}}
}

// explain turns the error of a request into one line with a remedy.
func (c *RawClient) explain(err error, format string, args ...any) error {
	if already, ok := errors.AsType[*rawError](err); ok {
		return already
	}
	remedy, kind := c.remedy(err)
	if errors.Is(err, context.Canceled) {
		kind = context.Canceled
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
	return &rawError{kind, &changefeed.Error{Stage: p.Stage, Code: p.Code, Action: remedy,
		What: p.What + ": " + strings.TrimSuffix(text, ".")}}
}

// remedy returns what to do about a request's error, and the error's kind.
func (c *RawClient) remedy(err error) (remedy string, kind error) {
	var auth *authError
	var noToken *tokenError
	var untrusted *tls.CertificateVerificationError
	var refused kafkago.Error
	errors.As(err, &refused)
	switch {
	case errors.Is(err, errOffset):
		return "if the records have expired, raise the topic's retention.ms and retention.bytes", ErrOutOfRange
	case refused == kafkago.TopicAuthorizationFailed || refused == kafkago.ClusterAuthorizationFailed:
		return remedyRights, ErrRefused
	case refused == kafkago.MessageSizeTooLarge || refused == kafkago.RecordListTooLarge:
		return "raise the topic's max.message.bytes, or lower max-message-bytes in the URI", nil
	case refused == kafkago.InvalidReplicationFactor:
		return "set replication in the URI to at most the number of brokers", ErrRefused
	case refused == kafkago.InvalidConfiguration:
		return "correct the topic-config options in the URI", ErrRefused
	case refused == kafkago.PolicyViolation || refused == kafkago.InvalidPartitionNumber ||
		refused == kafkago.InvalidTopic:
		return "create the topic manually as the brokers require, or name another one", ErrRefused
	case refused == kafkago.InvalidTimestamp:
		return "correct this machine's clock, or set the topic's message.timestamp.type=LogAppendTime", ErrRefused
	case errors.As(err, &noToken):
		if !noToken.temporary && !c.reached.Load() {
			kind = ErrRefused
		}
		return "check the token endpoint, and login-url, login-ca and the client's credentials in the URI", kind
	case errors.Is(err, errExpired):
		return "renew the token, and check the clocks", nil
	case errors.As(err, &untrusted):
		return "name the brokers' certificate authority with ca=FILE, and check server-name", ErrRefused
	case errors.As(err, &auth) && refused != 0:
		return "check sasl, user and the password or token against the settings of the brokers' listener", ErrRefused
	case errors.Is(err, errNotKafka):
		return "correct the address or the option tls in the URI", ErrRefused
	case auth != nil || !c.reached.Load() && (wasClosed(err) || tlsAlert(err)):
		if !c.reached.Load() {
			kind = ErrRefused
		}
		return "check that tls, cert, key, sasl and the password or token fit the brokers' listener", kind
	case errors.Is(err, errCorrupt):
		return "compare the topic's replicas, and delete the topic if none is intact", ErrRefused
	}
	switch judge(err).code {
	case changefeed.CodeBrokerSlow:
		return "check the brokers' load and disks, and the network", nil
	case changefeed.CodeBrokerThrottled:
		return "raise the brokers' quota for client id " + clientID, nil
	case changefeed.CodeBrokerStorage:
		return "free the brokers' disks, and bring replicas back until min.insync.replicas are in sync", nil
	case changefeed.CodeFenced, changefeed.CodeInternal:
		return "if this repeats, check the broker's log", nil
	}
	return "check that the brokers run and that this machine reaches their advertised.listeners", nil
}

// brokenHandshake reports whether the connection failed during TLS or SASL, without a refusal.
func brokenHandshake(err error) bool {
	var auth *authError
	return errors.As(err, &auth) && (wasClosed(err) || errors.Is(err, io.ErrUnexpectedEOF))
}

// tlsAlert reports whether the broker ended a TLS connection. With TLS 1.3 it refuses a client's
// certificate only after the handshake.
func tlsAlert(err error) bool {
	var op *net.OpError
	return errors.As(err, &op) && op.Op == "remote error"
}
