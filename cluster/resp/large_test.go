package resp

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/keepalive"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/testkit"
)

// slowLine is a connection that takes limit bytes, and the rest when free is closed.
type slowLine struct {
	net.Conn
	limit int
	free  chan struct{}
}

func (c *slowLine) Write(p []byte) (int, error) {
	if c.limit -= len(p); c.limit < 0 {
		<-c.free
	}
	return c.Conn.Write(p)
}

// slowLines makes the connections between nodes take no more than limit bytes until free is
// called.
func slowLines(t *testing.T, o *Options, limit int) (free func()) {
	gate := make(chan struct{})
	free = sync.OnceFunc(func() { close(gate) })
	t.Cleanup(free)
	alive := grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: time.Hour})
	connect := direct.Dial(func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := o.Backend.(*fakeNode).cluster.network.Dial(ctx, addr)
		return &slowLine{Conn: conn, limit: limit, free: gate}, err
	})
	o.DialOptions = []grpc.DialOption{alive, connect.Option()}
	return free
}

// TestSmallBesideLarge checks that a small command reaches its leader while large ones before it
// are being sent. A large one whose turn doesn't come is refused, and changes nothing.
func TestSmallBesideLarge(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		ns := oneNamespace(1)
		var free func()
		cl := newCluster(t, 2, func(o *Options) {
			o.ForwardTimeout, o.RetryFor = time.Hour, 2*time.Second
			if o.NodeID == 1 {
				free = slowLines(t, o, 1<<20)
			}
		}, ns)
		cl.parts[ns.Name][0].leader.Store(2)
		node := cl.nodes[0]
		value := strings.Repeat("x", 2<<20)
		var sent []*client // the first one fills the line, and gRPC has taken the second one
		for i := range 2 {
			c := node.dial(NamespacePort)
			c.send(encode("SET", fmt.Sprint("large", i), value))
			testkit.Eventually(t, "the large command is forwarded", func() bool {
				return node.srv.Stats().Forwarded == uint64(i+1)
			})
			sent = append(sent, c)
		}
		small := node.dial(NamespacePort)
		testkit.Within(t, time.Second, "the small command", func() {
			testkit.Eventually(t, "a small command passes", func() bool {
				return small.do("SET", "small", "1") == "+OK\r\n"
			})
		})
		if got := node.dial(NamespacePort).do("SET", "large2", value); got != "-"+lineBusy+"\r\n" {
			t.Errorf("the last large command: %q", got)
		}
		free()
		for i, c := range sent {
			if got := c.reply(); got != "+OK\r\n" {
				t.Errorf("large command %d: %q", i, got)
			}
		}
		small.want(":3\r\n", "EXISTS", "small", "large0", "large1", "large2")
	})
}
