package pubsub

import (
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/memnet"
)

// node is a Broker with its gRPC server.
type node struct {
	*Broker
	Node
	server *grpc.Server
}

func start(t *testing.T, host *memnet.Host, id uint64, addr string, older bool) *node {
	t.Helper()
	ln, err := host.Listen(addr)
	if err != nil {
		t.Fatal(err)
	}
	dial := func(addr string) (*grpc.ClientConn, error) { return direct.GRPC(addr, direct.Dial(host.Dial).Option()) }
	n := &node{
		Broker: New(Options{Node: id, Dial: dial}),
		Node:   Node{ID: id, Addr: ln.Addr().String()}, server: grpc.NewServer(),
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

// TestOlderNode checks that a node that doesn't know the service does no harm: nothing waits for it,
// in time or in memory.
func TestOlderNode(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		host := memnet.New().Host()
		a, old := start(t, host, 1, "127.0.0.1:0", false), start(t, host, 2, "127.0.0.1:0", true)
		a.SetNodes([]Node{old.Node})
		in := make(inbox, 1)
		a.Subscribe(in, Topic{"ns", Channel, "c"})
		testkit.Within(t, settleTime, "settling", a.Settle)
		a.mu.RLock()
		l := a.links[2]
		a.mu.RUnlock()
		testkit.Eventually(t, "the link is closed", func() bool {
			l.mu.Lock()
			defer l.mu.Unlock()
			return !l.mu.open
		})
		testkit.Within(t, time.Millisecond, "publishing", func() {
			for range 100 {
				publish(a, "m")
				in.want(t, "m")
			}
		})
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.mu.bytes > 0 {
			t.Errorf("%d bytes wait for the older node", l.mu.bytes)
		}
	})
}

// TestMissedChanges checks that a subscriber learns that changes of keys found no room to wait for its node.
func TestMissedChanges(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		host := memnet.New().Host()
		a, b := start(t, host, 1, "127.0.0.1:0", false), start(t, host, 2, "127.0.0.1:0", false)
		a.SetNodes([]Node{a.Node, b.Node})
		b.SetNodes([]Node{a.Node, b.Node})
		testkit.Eventually(t, "the nodes know each other", func() bool {
			return !a.ChangesWanted() && !b.ChangesWanted()
		})
		in := make(inbox, 1)
		b.Subscribe(in, Topic{Namespace: "ns", Kind: Changes})
		b.Settle()
		a.Publish(&Message{Namespace: "ns", Kind: Changes, Payload: []byte("k")})
		in.want(t, "k")
		a.mu.RLock()
		l := a.links[2]
		a.mu.RUnlock()
		l.mu.Lock()
		l.mu.bytes += maxQueue
		l.mu.Unlock()
		a.Publish(&Message{Namespace: "ns", Kind: Changes, Payload: []byte("k")})
		in.want(t, "")
	})
}
