package jetstream

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

const (
	dialWithin   = 5 * time.Second
	answerWithin = 10 * time.Second
)

// link is one connection to a server. It is never replaced.
type link struct {
	conn *nats.Conn
	js   jetstream.JetStream
	open net.Conn
	// notice is the last error that the server reported without a request, such as a missing right.
	notice atomic.Pointer[error]
}

// Dial implements nats.CustomDialer. It keeps the connection, so that while can end it.
func (l *link) Dial(network, address string) (net.Conn, error) {
	c, err := net.DialTimeout(network, address, dialWithin)
	l.open = c
	return c, err
}

func (s *Sink) connect(ctx context.Context) (*link, error) {
	l := &link{}
	options := []nats.Option{
		nats.Name("ZanKV changefeed"), nats.NoReconnect(), nats.DontRandomize(), nats.IgnoreDiscoveredServers(), nats.SetCustomDialer(l), nats.Timeout(dialWithin),
		nats.FlusherTimeout(answerWithin), nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) { l.notice.Store(&err) }),
	}
	login, err := s.login()
	if err != nil {
		return nil, err
	}
	options = append(options, login...)
	if s.tls != nil {
		options = append(options, nats.Secure(s.tls))
	}
	if l.conn, err = nats.Connect("nats://"+strings.Join(s.config.Hosts, ",nats://"), options...); err != nil {
		return nil, fmt.Errorf("%s: %w", strings.Join(s.config.Hosts, ", "), err)
	}
	if l.js, err = jetstream.New(l.conn, jetstream.WithDefaultTimeout(answerWithin)); err != nil {
		l.Close()
		return nil, err
	}
	if err := ctx.Err(); err != nil {
		l.Close()
		return nil, err
	}
	return l, nil
}

// login reads the secrets that the URI names.
func (s *Sink) login() (options []nats.Option, err error) {
	c := s.config
	if c.Password.Given() {
		password, err := c.Password.Read()
		if err != nil {
			return nil, &secretError{err}
		}
		options = append(options, nats.UserInfo(c.User, password))
	}
	if c.Token.Given() {
		token, err := c.Token.Read()
		if err != nil {
			return nil, &secretError{err}
		}
		options = append(options, nats.Token(token))
	}
	if c.Credentials != "" {
		options = append(options, nats.UserCredentials(c.Credentials))
	}
	return options, nil
}

// while calls do, and ends the connection if ctx ends before it returns. Publishing blocks while a
// server doesn't read.
func (l *link) while(ctx context.Context, do func() error) error {
	defer context.AfterFunc(ctx, func() { _ = l.open.Close() })() // the pending call reports it
	return do()
}

// explain adds what the server said about an unanswered request.
func (l *link) explain(err error) error {
	if notice := l.notice.Load(); notice != nil {
		return errors.Join(*notice, err)
	}
	return err
}

// Close ends the connection.
func (l *link) Close() { l.conn.Close() }
