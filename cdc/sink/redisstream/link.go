package redisstream

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"iter"
	"net"
	"strings"
	"time"

	"github.com/gomodule/redigo/redis"
)

const (
	dialWithin = 5 * time.Second
	// answerWithin bounds one read or write. A server that saves its data may stop for a while.
	answerWithin = 30 * time.Second
	// mostMoves bounds how often nodes of a cluster may name another one.
	mostMoves = 5
)

// link is one connection to the server that has a stream. It is never replaced: after an error every
// further command fails.
type link struct {
	open net.Conn
	conn redis.Conn
}

// connect returns a link over which begin has succeeded. It tries the hosts one after the other: all
// but one may be down, or replicas. A node of a cluster names the one that has the stream.
func (s *Sink) connect(ctx context.Context, begin func(*link) error) (*link, error) {
	var failures []error
	for _, host := range s.config.Hosts {
		l, err := s.follow(ctx, host, begin)
		if err == nil {
			return l, nil
		}
		failures = append(failures, err)
		if ctx.Err() != nil || !elsewhere(err) {
			break
		}
	}
	return nil, errors.Join(failures...)
}

// follow connects to a host, or to the one that it names.
func (s *Sink) follow(ctx context.Context, host string, begin func(*link) error) (*link, error) {
	for range mostMoves {
		l, err := s.dial(ctx, host)
		if err != nil {
			return nil, err
		}
		if err = begin(l); err == nil {
			return l, nil
		}
		l.Close()
		next, moved := movedTo(err, host)
		if !moved {
			return nil, fmt.Errorf("%s: %w", host, err)
		}
		host = next
	}
	return nil, errors.New("the nodes of the cluster don't agree which of them has the stream")
}

// dial connects and logs in.
func (s *Sink) dial(ctx context.Context, address string) (*link, error) {
	open, err := dial(ctx, address, s.tls)
	if err != nil {
		return nil, err
	}
	l := &link{open: open, conn: redis.NewConn(open, answerWithin, answerWithin)}
	if err := s.login(ctx, l); err != nil {
		l.Close()
		return nil, err
	}
	return l, nil
}

func (s *Sink) login(ctx context.Context, l *link) error {
	c := s.config
	if c.Password.Given() {
		password, err := c.Password.Read()
		if err != nil {
			return &secretError{err}
		}
		login := redis.Args{}
		if c.User != "" {
			login = login.Add(c.User)
		}
		if _, err := l.do(ctx, "AUTH", login.Add(password)...); err != nil {
			return err
		}
	}
	if c.Database != 0 {
		_, err := l.do(ctx, "SELECT", c.Database)
		return err
	}
	return nil
}

func dial(ctx context.Context, address string, secure *tls.Config) (net.Conn, error) {
	plain := &net.Dialer{Timeout: dialWithin, KeepAlive: time.Minute}
	if secure == nil {
		return plain.DialContext(ctx, "tcp", address)
	}
	return (&tls.Dialer{NetDialer: plain, Config: secure}).DialContext(ctx, "tcp", address)
}

// do sends a command, after those that were only queued, and returns its answer. The error is the
// first one of any of them. If ctx ends before that, so does the connection.
func (l *link) do(ctx context.Context, command string, args ...any) (any, error) {
	defer context.AfterFunc(ctx, func() { _ = l.open.Close() })() // the pending call reports it
	return l.conn.Do(command, args...)
}

// command is a command with its arguments.
type command []any

// exec sends commands as one transaction. It returns their answers, or the first error of any.
func (l *link) exec(ctx context.Context, commands iter.Seq[command]) ([]any, error) {
	err := l.conn.Send("MULTI")
	for c := range commands {
		if err == nil {
			err = l.conn.Send(c[0].(string), c[1:]...)
		}
	}
	if err != nil {
		return nil, err
	}
	answers, err := redis.Values(l.do(ctx, "EXEC"))
	for _, a := range answers {
		if refused, ok := a.(redis.Error); ok {
			return nil, refused
		}
	}
	return answers, err
}

// info is what a server knows of a stream.
type info struct {
	length int64
	lastID string
	last   map[string]string // fields of the last entry
}

// info returns nil if there is no stream.
func (l *link) info(ctx context.Context, stream string) (*info, error) {
	answer, err := redis.Values(l.do(ctx, "XINFO", "STREAM", stream))
	if err != nil {
		if strings.Contains(err.Error(), "no such key") {
			return nil, nil
		}
		return nil, err
	}
	found := &info{}
	for i := 0; i+1 < len(answer) && err == nil; i += 2 {
		switch name, _ := redis.String(answer[i], nil); name {
		case "length":
			found.length, err = redis.Int64(answer[i+1], nil)
		case "last-generated-id":
			found.lastID, err = redis.String(answer[i+1], nil)
		case "last-entry":
			if answer[i+1] != nil {
				found.last, err = fields(answer[i+1])
			}
		}
	}
	return found, err
}

// fields returns the fields of an entry, which is an id and a list of names and values.
func fields(entry any) (map[string]string, error) {
	parts, err := redis.Values(entry, nil)
	if err != nil || len(parts) != 2 {
		return nil, fmt.Errorf("an entry of the stream has %d parts, want an id and fields: %w", len(parts), err)
	}
	return redis.StringMap(parts[1], nil)
}

// Close ends the connection.
func (l *link) Close() { _ = l.conn.Close() } // its error repeats that of the last command
