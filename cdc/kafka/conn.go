package kafka

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"reflect"
	"time"

	kafkago "github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/protocol"
	"github.com/segmentio/kafka-go/protocol/apiversions"
)

// clientID is our name in the broker's quotas and logs.
const clientID = "zankv-cdc"

const (
	dialTimeout = 4 * time.Second
	// requestTimeout bounds one request with its answer, unless its context ends sooner. It is
	// longer than ackTimeout, the time that the broker waits for its replicas, so that the broker's
	// own error arrives first.
	requestTimeout = 12 * time.Second
	ackTimeout     = 8 * time.Second
	// maxAnswer bounds every answer except a fetch's. It also detects servers that don't speak
	// Kafka's protocol: "HTTP" read as a length is 1.2 GB.
	maxAnswer = 16 << 20
)

// errNotKafka says that the server isn't a broker, or that the port is wrong.
var errNotKafka = errors.New("the answer isn't Kafka's protocol: is that a broker's port, and does it want TLS (tls=true)?")

// dialer opens connections. It is immutable.
type dialer struct {
	network func(ctx context.Context, network, addr string) (net.Conn, error)
	tls     *tls.Config // nil: no encryption
	sasl    login
}

// conn is a connection to a broker, for one request at a time. It is for one goroutine.
type conn struct {
	net.Conn
	in          *bufio.Reader
	addr        string
	versions    map[protocol.ApiKey]versionRange
	correlation int32
	idle        time.Time // since when it has been in the pool
	// retire is shortly before the login expires; zero if it doesn't. The broker closes a connection
	// at the first request after the expiry.
	retire time.Time
	// mutedUntil is the time until which the broker reads no request, because of a quota.
	mutedUntil time.Time
}

// reusable reports whether a pooled connection can take another request.
func (c *conn) reusable() bool {
	return (c.retire.IsZero() || time.Now().Before(c.retire)) && time.Until(c.mutedUntil) <= briefThrottle
}

type versionRange struct{ min, max int16 }

// dial connects, negotiates versions and authenticates.
func (d *dialer) dial(ctx context.Context, addr string) (*conn, error) {
	credentials, err := d.sasl.credentials(ctx) // a token endpoint has its own timeout
	if err != nil {
		return nil, &authError{err}
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	nc, err := d.network(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	if d.tls != nil {
		c := d.tls
		if c.ServerName == "" {
			c = c.Clone()
			c.ServerName, _, _ = net.SplitHostPort(addr)
		}
		nc = tls.Client(nc, c)
	}
	c := &conn{Conn: nc, in: bufio.NewReader(nc), addr: addr}
	if err = c.introduce(ctx); err == nil {
		err = d.sasl.authenticate(ctx, c, credentials)
	}
	if err != nil {
		nc.Close()
		return nil, fmt.Errorf("broker %s: %w", addr, err)
	}
	return c, nil
}

// introduce does everything that precedes the login.
func (c *conn) introduce(ctx context.Context) error {
	if t, ok := c.Conn.(*tls.Conn); ok {
		if err := t.HandshakeContext(ctx); err != nil {
			err = fmt.Errorf("TLS: %w", err)
			if ctx.Err() != nil { // a slow broker has refused nothing
				return err
			}
			return &authError{err}
		}
	}
	answer, err := c.roundTrip(ctx, &apiversions.Request{})
	if err != nil {
		return err
	}
	r := answer.(*apiversions.Response)
	if r.ErrorCode != 0 {
		return fmt.Errorf("asked for its versions: %w", code(r.ErrorCode))
	}
	c.versions = make(map[protocol.ApiKey]versionRange, len(r.ApiKeys))
	for _, k := range r.ApiKeys {
		c.versions[protocol.ApiKey(k.ApiKey)] = versionRange{k.MinVersion, k.MaxVersion}
	}
	return nil
}

// version returns the highest version of a request that both sides support, at most most.
func (c *conn) version(key protocol.ApiKey, least, most int16) (int16, error) {
	if c.versions == nil { // the request for the versions
		return 0, nil
	}
	v, ok := c.versions[key]
	if !ok || v.max < least || v.min > most {
		return 0, fmt.Errorf("the broker has versions %d to %d of %v, this client %d to %d: want a broker of Kafka 1.0 or later", v.min, v.max, key, least, most)
	}
	return min(v.max, most), nil
}

// roundTrip sends a request and decodes its answer. After an error the connection can't be used any
// more.
func (c *conn) roundTrip(ctx context.Context, req protocol.Message) (protocol.Message, error) {
	key := req.ApiKey()
	version, err := c.version(key, key.MinVersion(), key.MaxVersion())
	if err != nil {
		return nil, err
	}
	frame, err := c.exchange(ctx, maxAnswer, func(id int32) error {
		return protocol.WriteRequest(c, version, id, clientID, req)
	})
	if err != nil {
		return nil, err
	}
	answer, err := readAnswer(frame, key, version)
	if err != nil {
		return nil, err
	}
	// All of kafka-go's answers have this name for it, except those of a login, which have no such field.
	if ms := reflect.ValueOf(answer).Elem().FieldByName("ThrottleTimeMs"); ms.IsValid() {
		c.noteDelay(time.Duration(ms.Int()) * time.Millisecond)
	}
	return answer, nil
}

// noteDelay records that the broker reads no request from the connection for d, because of a quota.
func (c *conn) noteDelay(d time.Duration) { c.mutedUntil = time.Now().Add(d) }

// readAnswer decodes an answer. kafka-go trusts the lengths in it, and some of them make it panic.
func readAnswer(frame []byte, key protocol.ApiKey, version int16) (answer protocol.Message, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%w (an answer that can't be decoded: %v)", errNotKafka, p)
		}
	}()
	if _, answer, err = protocol.ReadResponse(bytes.NewReader(frame), key, version); err != nil {
		return nil, fmt.Errorf("%w (%w)", errNotKafka, err)
	}
	return answer, nil
}

// answerHeader is the size of an answer's length and number.
const answerHeader = 8

// exchange lets send write a request with the given number, and returns the answer's frame of up to
// most bytes. The number is checked before anything is decoded, because kafka-go would allocate
// whatever another protocol's bytes ask for.
func (c *conn) exchange(ctx context.Context, most int, send func(id int32) error) ([]byte, error) {
	defer c.bound(ctx)()
	c.correlation++
	if err := send(c.correlation); err != nil {
		return nil, c.explain(ctx, err)
	}
	return c.answerTo(ctx, c.correlation, most)
}

// answerTo reads the next answer, which must be to the request with this number.
func (c *conn) answerTo(ctx context.Context, request int32, most int) ([]byte, error) {
	frame, err := c.frame(most)
	if err != nil {
		return nil, c.explain(ctx, err)
	}
	if id := int32(be.Uint32(frame[4:])); id != request {
		return nil, fmt.Errorf("answer %d to request %d: %w", id, request, errNotKafka)
	}
	return frame, nil
}

// frame reads one answer, including its length.
func (c *conn) frame(most int) ([]byte, error) {
	var head [4]byte
	if _, err := io.ReadFull(c.in, head[:]); err != nil {
		return nil, err
	}
	n := be.Uint32(head[:])
	if n < 4 || n > uint32(most) {
		return nil, fmt.Errorf("an answer of %d bytes: %w", n, errNotKafka)
	}
	buf := make([]byte, n+4)
	copy(buf, head[:])
	_, err := io.ReadFull(c.in, buf[4:])
	return buf, err
}

// bound limits the connection's next reads and writes by ctx and requestTimeout. The caller calls
// the returned function after the request. If ctx ends just then, the function waits for the
// deadline that this sets, so that it doesn't hit the connection's next request.
func (c *conn) bound(ctx context.Context) func() {
	deadline := time.Now().Add(requestTimeout)
	if d, ok := ctx.Deadline(); ok && d.Before(deadline) {
		deadline = d
	}
	c.SetDeadline(deadline)
	interrupted := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		c.SetDeadline(time.Unix(1, 0))
		close(interrupted)
	})
	return func() {
		if !stop() {
			<-interrupted
		}
	}
}

// explain returns ctx's error if ctx has ended, because err is then only a consequence. Otherwise
// it returns err.
func (c *conn) explain(ctx context.Context, err error) error {
	if e := ended(ctx); e != nil {
		return fmt.Errorf("%w (%w)", e, err)
	}
	return err
}

// code returns the error for one of Kafka's numbers; nil for 0.
func code(n int16) error {
	if n == 0 {
		return nil
	}
	return kafkago.Error(n)
}
