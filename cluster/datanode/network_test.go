package datanode

import (
	"context"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/testkit/memnet"
)

// network connects a test's nodes and clients.
type network struct {
	t    *testing.T
	bind func(address string) (net.Listener, error)
	dial direct.Dial
	// web is an ordinary HTTP client: its requests lack direct.Header.
	web *http.Client
	// electionTicks is the nodes' election timeout.
	electionTicks int
	// settle waits until the nodes have done all that needs no time. On sockets it does nothing.
	settle func()
}

// tick is the nodes' Options.Tick.
const tick = 20 * time.Millisecond

// inMemory returns the network for a test in a bubble.
func inMemory(t *testing.T) *network {
	// The clock stops when the test ends, and go-redis has goroutines that end only after a pause.
	t.Cleanup(func() { time.Sleep(time.Minute) })
	host := memnet.New().Host()
	w := newNetwork(t, host.Listen, host.Dial)
	w.electionTicks, w.settle = 10, synctest.Wait
	return w
}

// onSockets returns the network for a test that needs etcd or another program, and so the real
// clock. No busy machine reaches its election timeout.
func onSockets(t *testing.T) *network {
	bind := func(address string) (net.Listener, error) { return net.Listen("tcp", address) }
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	}
	w := newNetwork(t, bind, dial)
	w.electionTicks, w.settle = int(20*time.Second/tick), func() {}
	return w
}

func newNetwork(t *testing.T, bind func(string) (net.Listener, error), dial direct.Dial) *network {
	w := &network{t: t, bind: bind, dial: dial}
	w.web = &http.Client{Transport: &http.Transport{DialContext: w.dialContext}}
	t.Cleanup(w.web.CloseIdleConnections)
	return w
}

// listen opens a free port.
func (w *network) listen() net.Listener {
	w.t.Helper()
	l, err := w.bind("127.0.0.1:0")
	must(w.t, err)
	return l
}

func (w *network) dialContext(ctx context.Context, _, address string) (net.Conn, error) {
	return w.dial(ctx, address)
}

func (w *network) dialOptions() []grpc.DialOption { return []grpc.DialOption{w.dial.Option()} }

// connect returns a Redis client, which is closed when the test ends.
//
// Leave PoolSize alone. A client that waits for its pool takes a timer that go-redis shares within
// the process, and a timer can't be used in two bubbles. Calls that follow each other use one
// connection anyway.
func (w *network) connect(o redis.Options) *redis.Client {
	if o.Dialer == nil {
		o.Dialer = w.dialContext
	}
	o.ReadTimeout = limit
	client := redis.NewClient(&o)
	w.t.Cleanup(func() { _ = client.Close() })
	return client
}

// pace spaces the requests of clients that run until they are stopped. Without pauses they would
// keep a bubble's clock from advancing. With pauses only, no request would overlap with an action
// that takes no time.
type pace chan struct{}

// newPace returns a pace at which hurry releases a number of requests.
func newPace(burst int) pace { return make(pace, burst) }

// pause comes before each request.
func (p pace) pause() {
	select {
	case <-p:
	case <-time.After(tick):
	}
}

// hurry lets the next requests run at once, concurrently with the caller's next action.
func (p pace) hurry() {
	for range cap(p) - len(p) {
		p <- struct{}{}
	}
}
