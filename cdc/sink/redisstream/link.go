package redisstream

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"iter"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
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
	open   net.Conn
	client *redis.Client
	conn   *redis.Conn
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
	client := newClient(open)
	l := &link{open: open, client: client, conn: client.Conn()}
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
		login := command{"AUTH"}
		if c.User != "" {
			login = append(login, c.User)
		}
		if _, err := l.do(ctx, append(login, password)...); err != nil {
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

// command is a command with its arguments.
type command []any

// send sends the queued commands, and returns the first error of any. If ctx ends before their answers
// have come, so does the connection.
func (l *link) send(ctx context.Context, queued redis.Pipeliner) error {
	defer context.AfterFunc(ctx, func() { _ = l.open.Close() })() // the pending call reports it
	sent, err := queued.Exec(context.WithoutCancel(ctx))
	for _, c := range sent {
		err = cmp.Or(err, c.Err())
	}
	return err
}

// do sends one command.
func (l *link) do(ctx context.Context, args ...any) (*redis.Cmd, error) {
	queued := l.conn.Pipeline()
	answer := queued.Do(ctx, args...)
	return answer, l.send(ctx, queued)
}

// exec sends commands as one transaction. It returns their answers, or the first error of any.
func (l *link) exec(ctx context.Context, commands iter.Seq[command]) ([]any, error) {
	queued := l.conn.Pipeline() // TxPipeline would report EXECABORT in place of its cause
	queued.Do(ctx, "MULTI")
	for c := range commands {
		queued.Do(ctx, c...)
	}
	exec := queued.Do(ctx, "EXEC")
	if err := l.send(ctx, queued); err != nil {
		l.Close() // go-redis may leave the rest of EXEC's answer unread
		return nil, err
	}
	answers, err := exec.Slice()
	for _, a := range answers {
		if refused, ok := a.(error); ok {
			return nil, refused
		}
	}
	return answers, err
}

// value returns a part of an answer, with methods that check its type.
func value(part any) *redis.Cmd { return redis.NewCmdResult(part, nil) }

// info is what a server knows of a stream.
type info struct {
	length int64
	lastID string
	last   map[string]string // fields of the last entry
}

// info returns nil if there is no stream.
func (l *link) info(ctx context.Context, stream string) (*info, error) {
	reply, err := l.do(ctx, "XINFO", "STREAM", stream)
	if err != nil {
		if strings.Contains(err.Error(), "no such key") {
			return nil, nil
		}
		return nil, err
	}
	answer, err := reply.Slice()
	found := &info{}
	for i := 0; i+1 < len(answer) && err == nil; i += 2 {
		switch name, _ := answer[i].(string); name {
		case "length":
			found.length, err = value(answer[i+1]).Int64()
		case "last-generated-id":
			found.lastID, err = value(answer[i+1]).Text()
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
	parts, err := value(entry).Slice()
	if err != nil || len(parts) != 2 {
		return nil, fmt.Errorf("an entry of the stream has %d parts, want an id and fields: %w", len(parts), err)
	}
	list, err := value(parts[1]).StringSlice()
	if len(list)%2 != 0 {
		return nil, fmt.Errorf("an entry of the stream has %d names and values, want pairs", len(list))
	}
	all := make(map[string]string, len(list)/2)
	for pair := range slices.Chunk(list, 2) {
		all[pair[0]] = pair[1]
	}
	return all, err
}

// Close ends the connection.
func (l *link) Close() { _, _ = l.client.Close(), l.open.Close() } // the last command has reported any error
