package pubsub

import (
	"log/slog"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/keepalive"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/memnet"
)

// node is a Broker with its gRPC server.
type node struct {
	*Broker
	Node
	host   *memnet.Host
	server *grpc.Server
}

// queueBytes is the nodes' Options.QueueBytes.
const queueBytes = 1 << 20

func start(t *testing.T, host *memnet.Host, id uint64, addr string, older bool, more ...grpc.DialOption) *node {
	t.Helper()
	ln, err := host.Listen(addr)
	if err != nil {
		t.Fatal(err)
	}
	options := append(more, direct.Dial(host.Dial).Option(), // with the times of a data node
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 5 * time.Second}),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff: backoff.Config{BaseDelay: time.Second / 50, Multiplier: 1.6, MaxDelay: time.Second / 2},

			MinConnectTimeout: 2 * time.Second,
		}))
	dial := func(addr string) (*grpc.ClientConn, error) { return direct.GRPC(addr, options...) }
	n := &node{
		Broker: New(Options{Node: id, Dial: dial, QueueBytes: queueBytes, Logger: slog.New(slog.DiscardHandler)}),
		Node:   Node{ID: id, Addr: ln.Addr().String()}, host: host,
		server: grpc.NewServer(grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: time.Second})),
	}
	if !older {
		n.Register(n.server)
	}
	go n.server.Serve(ln)
	t.Cleanup(n.stop)
	return n
}

func (n *node) stop() {
	n.Close()
	n.server.Stop()
}

type inbox chan string

func (i inbox) Receive(m *Message) { i <- string(m.Payload) }

func publish(b *node, text string) int64 {
	return b.Publish(&Message{Namespace: "ns", Kind: Channel, Channel: []byte("c"), Payload: []byte(text)})
}

func (i inbox) want(t *testing.T, text string) {
	t.Helper()
	select {
	case got := <-i:
		if got != text {
			t.Fatalf("got %q, want %q", got, text)
		}
	case <-time.After(time.Minute):
		t.Fatalf("no message, want %q", text)
	}
}

// TestRestartedNode checks that messages flow in both directions again after a node was away.
func TestRestartedNode(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		topic := Topic{"ns", Channel, "c"}
		host := memnet.New().Host()
		a, b := start(t, host, 1, "127.0.0.1:0", false), start(t, host, 2, "127.0.0.1:0", false)
		nodes := []Node{a.Node, b.Node}
		a.SetNodes(nodes)
		b.SetNodes(nodes)
		atA := make(inbox, 10000)
		a.Subscribe(atA, topic)
		a.Settle()
		if n := publish(b, "first"); n != 1 {
			t.Errorf("%d receivers", n)
		}
		atA.want(t, "first")
		b.stop()
		testkit.Eventually(t, "a has forgotten b", func() bool { return a.remoteCount() == 0 })
		if n := publish(a, "alone"); n != 1 {
			t.Errorf("%d receivers without the other node", n)
		}
		atA.want(t, "alone")

		b = start(t, host, 2, b.Addr, false)
		b.SetNodes(nodes)
		atB := make(inbox, 10000)
		b.Subscribe(atB, topic)
		b.Settle()
		testkit.Eventually(t, "they know each other again", func() bool {
			return publish(a, "x") == 2 && publish(b, "x") == 2
		})
		publish(a, "last")
		for _, i := range []inbox{atA, atB} {
			for got := ""; got != "last"; {
				select {
				case got = <-i:
				case <-time.After(time.Minute):
					t.Fatal("the last message didn't come")
				}
			}
		}
	})
}

func (b *Broker) remoteCount() int {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return len(b.remotes)
}

// TestOlderNode checks that a node that doesn't know the service does no harm: nobody waits for it, and its
// messages don't stay.
func TestOlderNode(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		host := memnet.New().Host()
		a, old := start(t, host, 1, "127.0.0.1:0", false), start(t, host, 2, "127.0.0.1:0", true)
		a.SetNodes([]Node{old.Node})
		in := make(inbox, 1)
		a.Subscribe(in, Topic{"ns", Channel, "c"})
		testkit.Within(t, settleTime, "settling", a.Settle)
		testkit.Within(t, time.Millisecond, "publishing", func() {
			for range 100 {
				publish(a, "m")
				in.want(t, "m")
			}
		})
		time.Sleep(learnsWithin)
		if bytes, _ := a.keptFor(old); bytes > 0 || a.Dropped() > 0 {
			t.Errorf("%d bytes wait for the older node, %d messages count as dropped", bytes, a.Dropped())
		}
	})
}

// keptFor returns the bytes of the messages and of the losses that wait for a node.
func (n *node) keptFor(other *node) (messages, losses int) {
	n.mu.RLock()
	defer n.mu.RUnlock()
	l := n.links[other.ID]
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.out.bytes, l.mu.out.lossBytes
}
