package kafka

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/segmentio/kafka-go/protocol"
	"github.com/segmentio/kafka-go/protocol/metadata"
)

const (
	// idleFor is how long an unused connection is kept. A broker closes it after ten minutes.
	idleFor = time.Minute
	// maxIdle bounds the number of idle connections to one broker.
	maxIdle = 64
)

// cluster is a pool of connections to a Kafka cluster, each for one caller at a time. Its methods may be called from
// any goroutine.
type cluster struct {
	dialer  *dialer
	brokers brokers
	poller  *poller
	// atOnce is the most requests that may run on one broker at a time; 0 means any number.
	atOnce int
	// reached says that a broker has answered a request. Until then, a wrong URI is likelier than a restart.
	reached atomic.Bool
	// disruptions counts broken connections, repeated writes and leader elections. Each way in which a broker loses
	// records causes one of those.
	disruptions atomic.Int64
	// ctx ends with Close, which waits for running: the lookups in the background.
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu struct {
		sync.Mutex
		idle    map[string][]*conn
		slots   map[string]chan struct{} // a token for each running request, if atOnce is set
		routers map[string]*router       // by topic
	}
}

func newCluster(c *Config) (*cluster, error) {
	t, err := c.TLS.tlsConfig()
	if err != nil {
		return nil, err
	}
	who, err := newLogin(c)
	if err != nil {
		return nil, err
	}
	cl := &cluster{dialer: &dialer{network: firstNetwork(), tls: t, sasl: who}, brokers: brokers{bootstrap: c.Brokers}}
	cl.mu.idle, cl.mu.slots, cl.mu.routers = map[string][]*conn{}, map[string]chan struct{}{}, map[string]*router{}
	cl.ctx, cl.cancel = context.WithCancel(context.Background())
	cl.poller = newPoller(cl)
	return cl, nil
}

// Close ends polls and lookups, and closes idle connections. Connections in use are closed after their request.
func (cl *cluster) Close() error {
	cl.poller.close()
	defer cl.running.Wait()
	cl.mu.Lock()
	defer cl.mu.Unlock()
	cl.cancel()
	for _, conns := range cl.mu.idle {
		for _, c := range conns {
			c.Close()
		}
	}
	clear(cl.mu.idle)
	return nil
}

func (cl *cluster) router(topic string) *router {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	if cl.mu.routers[topic] == nil {
		cl.mu.routers[topic] = &router{cluster: cl, topic: topic, asking: make(chan struct{}, 1)}
	}
	return cl.mu.routers[topic]
}

// lookUp returns a topic's present route, or the reason why it has none.
func (cl *cluster) lookUp(ctx context.Context, topic string) (*route, error) {
	r, err := cl.router(topic).get(ctx, time.Now(), "")
	if err != nil {
		return nil, err
	}
	return r, r.err
}

// with runs a request on a connection to addr, once fewer than atOnce others run there.
func (cl *cluster) with(ctx context.Context, addr string, do func(*conn) error) error {
	if cl.atOnce > 0 {
		slots := cl.slots(addr)
		select {
		case slots <- struct{}{}:
			defer func() { <-slots }()
		case <-ctx.Done():
			return fmt.Errorf("broker %s: waiting for a connection: %w", addr, ctx.Err())
		}
	}
	return cl.run(ctx, addr, do)
}

func (cl *cluster) slots(addr string) chan struct{} {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	if cl.mu.slots[addr] == nil {
		cl.mu.slots[addr] = make(chan struct{}, cl.atOnce)
	}
	return cl.mu.slots[addr]
}

// run runs a request on a pooled or new connection to addr. The broker may have closed a pooled
// connection. The request is then repeated once on a new one, which is allowed for every request
// that we make.
func (cl *cluster) run(ctx context.Context, addr string, do func(*conn) error) error {
	c := cl.pooled(addr)
	for ; c != nil && !c.reusable(); c = cl.pooled(addr) {
		c.Close()
	}
	if c != nil {
		err := do(c)
		if !wasClosed(err) || ctx.Err() != nil {
			return cl.done(c, err)
		}
		c.Close()
		cl.drop(addr)
	}
	c, err := cl.dialer.dial(ctx, addr)
	if err != nil {
		return cl.explainHangUp(err)
	}
	err = do(c)
	if wasClosed(err) && cl.dialer.sasl.Mechanism == "" {
		err = fmt.Errorf("%w (%w)", errLogin, err)
	} else if wasClosed(err) && cl.dialer.sasl.oauth != nil && c.retire.IsZero() {
		// A broker may accept an expired token, for a session of no length.
		err = fmt.Errorf("%w (%w)", errExpired, err)
	}
	return cl.done(c, err)
}

// explainHangUp gives a cause to a connection that the broker has ended before the first request, without a refusal.
func (cl *cluster) explainHangUp(err error) error {
	_, inHandshake := errors.AsType[*authError](err)
	switch reached := cl.reached.Load(); {
	case reached && inHandshake && (wasClosed(err) || errors.Is(err, io.ErrUnexpectedEOF)):
		return errors.New(err.Error()) // the broker is shutting down, and the type would end the retries
	case !reached && !inHandshake && (wasClosed(err) || tlsAlert(err)):
		return fmt.Errorf("%w (%w)", errListener, err)
	}
	return err
}

// tlsAlert reports whether the broker ended a TLS connection. With TLS 1.3 it refuses a client's
// certificate only after the handshake.
func tlsAlert(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "remote error"
}

// tryEach calls do for one broker after the other, until it succeeds. It begins with first, unless that is "".
func (cl *cluster) tryEach(ctx context.Context, first string, do func(addr string) error) error {
	all := slices.DeleteFunc(cl.brokers.ordered(), func(addr string) bool { return addr == first })
	if first != "" {
		all = slices.Insert(all, 0, first)
	}
	var failures []error
	for _, addr := range all {
		err := cl.try(ctx, addr, do)
		if err == nil || ended(ctx) != nil {
			return err
		}
		failures = append(failures, err)
	}
	return errors.Join(failures...)
}

// try calls do for a broker, and remembers whether that has failed.
func (cl *cluster) try(ctx context.Context, addr string, do func(addr string) error) error {
	err := do(addr)
	if !errors.Is(err, context.Canceled) {
		cl.brokers.note(addr, err == nil)
	}
	return err
}

// wasClosed reports whether err means that the connection was closed.
func wasClosed(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}

// done puts a connection back into the pool after a request, or closes it after an error.
func (cl *cluster) done(c *conn, err error) error {
	if err != nil {
		c.Close()
		cl.disruptions.Add(1)
		return fmt.Errorf("broker %s: %w", c.addr, err)
	}
	cl.reached.Store(true)
	cl.give(c)
	return nil
}

// pooled takes the connection to addr that was used last from the pool; nil if there is none.
func (cl *cluster) pooled(addr string) *conn {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	conns := cl.mu.idle[addr]
	if len(conns) == 0 {
		return nil
	}
	c := conns[len(conns)-1]
	cl.mu.idle[addr] = conns[:len(conns)-1]
	return c
}

// give puts a connection back into the pool, and closes the ones that have been idle for too long.
func (cl *cluster) give(c *conn) {
	c.SetDeadline(time.Time{})
	c.idle = time.Now()
	cl.mu.Lock()
	defer cl.mu.Unlock()
	conns := cl.mu.idle[c.addr]
	for len(conns) > 0 && (c.idle.Sub(conns[0].idle) > idleFor || len(conns) >= maxIdle) {
		conns[0].Close()
		conns = slices.Delete(conns, 0, 1)
	}
	if cl.ctx.Err() != nil {
		c.Close()
		return
	}
	cl.mu.idle[c.addr] = append(conns, c)
}

// drop closes the idle connections to a broker after it has closed one of them, because it was
// probably restarted.
func (cl *cluster) drop(addr string) {
	cl.disruptions.Add(1)
	cl.mu.Lock()
	conns := cl.mu.idle[addr]
	delete(cl.mu.idle, addr)
	cl.mu.Unlock()
	for _, c := range conns {
		c.Close()
	}
}

// ask sends a request to one broker.
func (cl *cluster) ask(ctx context.Context, addr string, req protocol.Message) (answer protocol.Message, err error) {
	err = cl.with(ctx, addr, func(c *conn) (err error) {
		answer, err = c.roundTrip(ctx, req)
		return err
	})
	return answer, err
}

// askAny sends a request to the first broker that answers.
func (cl *cluster) askAny(ctx context.Context, req protocol.Message) (answer protocol.Message, err error) {
	err = cl.tryEach(ctx, "", func(addr string) (err error) {
		answer, err = cl.ask(ctx, addr, req)
		return err
	})
	return answer, err
}

// describe asks any broker for a topic, and for the user's rights to it. The answer may contain an error code for
// the topic.
func (cl *cluster) describe(ctx context.Context, topic string) (m *metadata.Response, err error) {
	err = cl.tryEach(ctx, "", func(addr string) error {
		return cl.with(ctx, addr, func(c *conn) (err error) {
			m, err = c.describe(ctx, topic, true)
			return err
		})
	})
	return m, err
}
