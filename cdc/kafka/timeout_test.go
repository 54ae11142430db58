package kafka

import (
	"context"
	"crypto/tls"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"

	kafkago "github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/sasl/plain"

	"github.com/zankv/zankv/cdc/changefeed"
)

// lateContext ends a moment after its deadline, as any context does on a busy machine.
type lateContext struct{ context.Context }

func (c lateContext) Deadline() (time.Time, bool) {
	deadline, ok := c.Context.Deadline()
	return deadline.Add(-time.Millisecond), ok
}

// dialSilence connects to a broker that reads nothing.
func dialSilence(context.Context, string, string) (net.Conn, error) {
	ours, _ := net.Pipe()
	return ours, nil
}

func TestTimeoutKeepsTheCause(t *testing.T) {
	for cause, want := range map[error]changefeed.Code{
		errLogin:                  changefeed.CodeBrokerAuth,
		kafkago.NotEnoughReplicas: changefeed.CodeBrokerStorage,
	} {
		synctest.Test(t, func(t *testing.T) {
			attempts := 0
			err := retry(lateContext{within(t, time.Second)}, nil, func(ctx context.Context) error {
				if attempts++; attempts == 1 {
					return cause
				}
				deadline, _ := ctx.Deadline()
				time.Sleep(time.Until(deadline))
				return os.ErrDeadlineExceeded
			})
			if got := judge(err).code; got != want {
				t.Errorf("got %s (%v), want %s", got, err, want)
			}
		})
	}
}

func TestSlowHandshakeIsNoRefusal(t *testing.T) {
	for name, handshake := range map[string]func(context.Context) error{
		"TLS": func(ctx context.Context) error {
			_, err := (&dialer{network: dialSilence, tls: &tls.Config{}}).dial(ctx, "silent:1")
			return err
		},
		"SASL": func(ctx context.Context) error {
			silent, _ := dialSilence(ctx, "", "")
			return new(login).authenticate(ctx, &conn{Conn: silent}, plain.Mechanism{})
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				err := handshake(lateContext{within(t, time.Second)})
				if v := judge(err); v.code != changefeed.CodeBrokerSlow || !v.retry {
					t.Errorf("%v gives %s, retry: %v", err, v.code, v.retry)
				}
			})
		})
	}
}
