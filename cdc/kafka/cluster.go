package kafka

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	kafkago "github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/protocol"
	"github.com/segmentio/kafka-go/protocol/findcoordinator"
	"github.com/segmentio/kafka-go/protocol/metadata"
)

const (
	// idleFor is how long an unused connection is kept. A broker closes it after ten minutes.
	idleFor = time.Minute
	// maxIdle bounds the number of idle connections to one broker.
	maxIdle = 64
)

// cluster is a pool of connections to a Kafka cluster, each for one caller at a time. It runs no
// goroutine: a caller waits for its answer. Its methods may be called from any goroutine.
type cluster struct {
	dialer    *dialer
	bootstrap []string
	// atOnce bounds the number of requests that with runs on one broker; 0 means no bound.
	atOnce int
	// disruptions counts broken connections, repeated writes and leader elections. A broker can't lose records
	// without causing one.
	disruptions atomic.Int64

	mu struct {
		sync.Mutex
		idle   map[string][]*conn
		slots  map[string]chan struct{} // a token for each running request, if atOnce is set
		known  []string                 // the brokers' addresses in the latest metadata
		closed bool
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
	cl := &cluster{dialer: &dialer{network: firstNetwork(), tls: t, sasl: who}, bootstrap: c.Brokers}
	cl.mu.idle, cl.mu.slots = map[string][]*conn{}, map[string]chan struct{}{}
	return cl, nil
}

// Close closes idle connections. Connections in use are closed after their request.
func (cl *cluster) Close() error {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	cl.mu.closed = true
	for _, conns := range cl.mu.idle {
		for _, c := range conns {
			c.Close()
		}
	}
	clear(cl.mu.idle)
	return nil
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
		return err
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

// withAny runs a request on the first broker that answers.
func (cl *cluster) withAny(ctx context.Context, do func(*conn) error) error {
	var failures []error
	for _, addr := range cl.addresses() {
		err := cl.with(ctx, addr, do)
		if err == nil || ended(ctx) != nil {
			return err
		}
		failures = append(failures, err)
	}
	return errors.Join(failures...)
}

// wasClosed reports whether err means that the connection was closed.
func wasClosed(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}

// done puts a connection back into the pool after a request, or closes it after an error.
func (cl *cluster) done(c *conn, err error) error {
	if err != nil {
		c.Close()
		if !errors.Is(err, errOffset) { // an audit gets that after retention, and would cause the next one
			cl.disruptions.Add(1)
		}
		return fmt.Errorf("broker %s: %w", c.addr, err)
	}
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
	if cl.mu.closed {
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
	err = cl.withAny(ctx, func(c *conn) (err error) {
		answer, err = c.roundTrip(ctx, req)
		return err
	})
	return answer, err
}

// addresses returns the brokers of the latest metadata in random order, followed by the URI's.
func (cl *cluster) addresses() []string {
	cl.mu.Lock()
	known := slices.Clone(cl.mu.known)
	cl.mu.Unlock()
	rand.Shuffle(len(known), func(i, j int) { known[i], known[j] = known[j], known[i] })
	for _, b := range cl.bootstrap {
		if !slices.Contains(known, b) {
			known = append(known, b)
		}
	}
	return known
}

// metadata asks for a topic. The answer may contain an error code for the topic.
func (cl *cluster) metadata(ctx context.Context, topic string) (*metadata.Response, error) {
	return cl.describe(ctx, topic, false)
}

// describe is metadata. If rights is set, the answer also has the user's rights to the topic.
func (cl *cluster) describe(ctx context.Context, topic string, rights bool) (*metadata.Response, error) {
	request := &metadata.Request{TopicNames: []string{topic}, IncludeTopicAuthorizedOperations: rights}
	answer, err := cl.askAny(ctx, request)
	if err != nil {
		return nil, err
	}
	r := answer.(*metadata.Response)
	known := make([]string, 0, len(r.Brokers))
	for _, b := range r.Brokers {
		known = append(known, hostPort(b.Host, b.Port))
	}
	cl.mu.Lock()
	cl.mu.known = known
	cl.mu.Unlock()
	if len(r.Topics) != 1 {
		return nil, fmt.Errorf("asked for topic %s, the broker told of %d", topic, len(r.Topics))
	}
	return r, nil
}

// leader returns the address of a partition's leader.
func (cl *cluster) leader(ctx context.Context, topic string, partition uint32) (string, error) {
	m, err := cl.metadata(ctx, topic)
	if err != nil {
		return "", err
	}
	return leaderIn(m, topic, partition)
}

// leaderIn looks a partition's leader up in the metadata of its topic.
func leaderIn(m *metadata.Response, topic string, partition uint32) (string, error) {
	if err := code(m.Topics[0].ErrorCode); err != nil {
		return "", fmt.Errorf("topic %s: %w", topic, err)
	}
	for _, p := range m.Topics[0].Partitions {
		if uint32(p.PartitionIndex) != partition {
			continue
		}
		for _, b := range m.Brokers {
			if b.NodeID == p.LeaderID {
				return hostPort(b.Host, b.Port), nil
			}
		}
		return "", fmt.Errorf("topic %s, partition %d: %w", topic, partition, errNoLeader)
	}
	return "", fmt.Errorf("topic %s, partition %d: %w", topic, partition, errNoPartition)
}

// coordinator returns the address of the broker that issues a producer's epochs.
func (cl *cluster) coordinator(ctx context.Context, transactionalID string) (string, error) {
	answer, err := cl.askAny(ctx, &findcoordinator.Request{Key: transactionalID, KeyType: int8(kafkago.CoordinatorKeyTypeTransaction)})
	if err != nil {
		return "", err
	}
	r := answer.(*findcoordinator.Response)
	if err := code(r.ErrorCode); err != nil {
		return "", fmt.Errorf("coordinator of %s: %w", transactionalID, err)
	}
	return hostPort(r.Host, r.Port), nil
}

func hostPort(host string, port int32) string {
	return net.JoinHostPort(host, strconv.Itoa(int(port)))
}
