package resp

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/memnet"
	"github.com/zankv/zankv/cluster/resp/pubsub"
	"github.com/zankv/zankv/cluster/store"
)

// connectNodes lets the nodes of a cluster pass published messages to each other.
func (c *fakeCluster) connectNodes() {
	var nodes []pubsub.Node
	for _, n := range c.nodes {
		nodes = append(nodes, pubsub.Node{ID: n.node.ID, Addr: fmt.Sprintf("127.0.0.1:%d", n.node.GRPCPort)})
	}
	for _, n := range c.nodes {
		n.srv.SetNodes(nodes)
	}
}

func message(words ...string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "*%d\r\n", len(words))
	for _, w := range words {
		fmt.Fprintf(&b, "$%d\r\n%s\r\n", len(w), w)
	}
	return b.String()
}

func confirmed(word, name string, n int) string {
	return fmt.Sprintf("*3\r\n$%d\r\n%s\r\n$%d\r\n%s\r\n:%d\r\n", len(word), word, len(name), name, n)
}

func (c *client) expect(replies ...string) {
	c.t.Helper()
	for _, want := range replies {
		if got := c.reply(); got != want {
			c.t.Fatalf("got %q, want %q", got, want)
		}
	}
}

// TestPublishAcrossNodes checks that a client that knows of its subscription gets what is published
// through any node from then on, once and in order, and that the publisher learns the number.
func TestPublishAcrossNodes(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		cl := newCluster(t, 3, nil, oneNamespace(4), &Namespace{Name: "other", Partitions: 1, Hash: store.HashCRC16, Forward: true})
		cl.connectNodes()
		sub := cl.nodes[0].dial(NamespacePort)
		sub.want(confirmed("subscribe", "news", 1), "SUBSCRIBE", "news")
		sub.want(confirmed("psubscribe", "n*s", 2), "PSUBSCRIBE", "n*s")
		sub.want(confirmed("ssubscribe", "news", 1), "SSUBSCRIBE", "news")
		stranger := cl.nodes[1].dial(SharedPort)
		stranger.want("+OK\r\n", "AUTH", "other", "")
		for i, n := range cl.nodes {
			from := n.dial(NamespacePort)
			stranger.want(":0\r\n", "PUBLISH", "news", "of another namespace")
			from.want(":0\r\n", "PUBLISH", "olds", "x")
			var all strings.Builder
			for j := range 100 {
				all.WriteString(encode("PUBLISH", "news", fmt.Sprint(i, j)))
			}
			from.send(all.String())
			for j := range 100 {
				from.expect(":2\r\n")
				sub.expect(message("message", "news", fmt.Sprint(i, j)), message("pmessage", "n*s", "news", fmt.Sprint(i, j)))
			}
			from.want(":1\r\n", "SPUBLISH", "news", "s")
			sub.expect(message("smessage", "news", "s"))
			from.want("*4\r\n$4\r\nnews\r\n:1\r\n$1\r\nx\r\n:0\r\n", "PUBSUB", "NUMSUB", "news", "x")
			from.want(message("news"), "PUBSUB", "CHANNELS")
			from.want(":1\r\n", "PUBSUB", "NUMPAT")
		}
	})
}

// TestPublishAfterWrites checks that the receiver of a message sees the effects of the commands that
// the publisher sent before it.
func TestPublishAfterWrites(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		cl := newCluster(t, 1, nil, oneNamespace(1))
		n := cl.nodes[0]
		sub, from, reader := n.dial(NamespacePort), n.dial(NamespacePort), n.dial(NamespacePort)
		sub.want(confirmed("subscribe", "c", 1), "SUBSCRIBE", "c")
		for i := range 50 {
			n := fmt.Sprint(i)
			from.send(encode("SET", "k", n) + encode("PUBLISH", "c", n) + encode("MULTI") + encode("SET", "l", n) + encode("PUBLISH", "c", "x") + encode("EXEC"))
			sub.expect(message("message", "c", n))
			reader.want(fmt.Sprintf("$%d\r\n%s\r\n", len(n), n), "GET", "k")
			sub.expect(message("message", "c", "x"))
			reader.want(fmt.Sprintf("$%d\r\n%s\r\n", len(n), n), "GET", "l")
			from.expect("+OK\r\n", ":1\r\n", "+OK\r\n", "+QUEUED\r\n", "+QUEUED\r\n", "*2\r\n+OK\r\n:1\r\n")
		}
	})
}

// TestPushesBetweenReplies checks that a RESP3 client gets its own message after the reply to PUBLISH,
// and before that to the next command.
func TestPushesBetweenReplies(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		cl := newCluster(t, 1, nil, oneNamespace(1))
		c := cl.nodes[0].dial(NamespacePort)
		c.do("HELLO", "3")
		c.send(encode("SUBSCRIBE", "c") + encode("PUBLISH", "c", "m") + encode("PING") + encode("UNSUBSCRIBE"))
		c.expect(">"+confirmed("subscribe", "c", 1)[1:], ":1\r\n", ">"+message("message", "c", "m")[1:], "+PONG\r\n", ">"+confirmed("unsubscribe", "c", 0)[1:])
		c.send(encode("SUBSCRIBE", "c") + encode("SET", "k", "v") + encode("PUBLISH", "c", "m") + encode("PING") + encode("UNSUBSCRIBE"))
		c.expect(">"+confirmed("subscribe", "c", 1)[1:], "+OK\r\n", ":1\r\n", ">"+message("message", "c", "m")[1:], "+PONG\r\n", ">"+confirmed("unsubscribe", "c", 0)[1:])
		c.want(">3\r\n$11\r\nunsubscribe\r\n_\r\n:0\r\n", "UNSUBSCRIBE")
	})
}

// TestSlowSubscriber checks that a client that doesn't read is cut off, and delays nobody.
func TestSlowSubscriber(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		cl := newCluster(t, 1, nil, oneNamespace(1))
		n := cl.nodes[0]
		slow, from, other := n.dial(NamespacePort), n.dial(NamespacePort), n.dial(NamespacePort)
		slow.want(confirmed("subscribe", "c", 1), "SUBSCRIBE", "c")
		other.want(confirmed("subscribe", "c", 1), "SUBSCRIBE", "c")
		big := strings.Repeat("x", 1<<20)
		for i := 0; n.srv.Stats().Dropped == 0; i++ {
			if i == 1000 {
				t.Fatal("it isn't cut off")
			}
			from.do("PUBLISH", "c", big)
			other.expect(message("message", "c", big))
		}
		testkit.Eventually(t, "one subscriber is left", func() bool {
			got := from.do("PUBLISH", "c", "x")
			other.expect(message("message", "c", "x"))
			return got == ":1\r\n"
		})
		slow.nc.Close()
		other.nc.Close()
		testkit.Eventually(t, "no subscriber is left", func() bool { return from.do("PUBLISH", "c", "x") == ":0\r\n" })
		from.want("*0\r\n", "PUBSUB", "CHANNELS")
	})
}

// TestSubscriptionsFollowTheNamespace checks that a client that binds itself to another namespace gets
// nothing more from the former one.
func TestSubscriptionsFollowTheNamespace(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		locked := &Namespace{Name: "locked", Partitions: 1, Hash: store.HashCRC16, Forward: true, Password: "secret"}
		open := &Namespace{Name: "open", Partitions: 1, Hash: store.HashCRC16, Forward: true}
		cl := newCluster(t, 1, nil, oneNamespace(1), locked, open)
		c, d := cl.nodes[0].dial(SharedPort), cl.nodes[0].dial(SharedPort)
		c.want("-"+unboundCommand+"\r\n", "SUBSCRIBE", "c")
		c.want("-"+unboundCommand+"\r\n", "PUBLISH", "c", "m")
		c.want("-"+wrongPass+"\r\n", "AUTH", "locked", "x")
		c.do("HELLO", "3", "AUTH", "locked", "secret")
		c.want(">"+confirmed("subscribe", "c", 1)[1:], "SUBSCRIBE", "c")
		d.want("+OK\r\n", "AUTH", "locked", "secret")
		d.want(":1\r\n", "PUBLISH", "c", "m")
		c.expect(">" + message("message", "c", "m")[1:])
		c.want("+OK\r\n", "AUTH", "open", "")
		c.want(":0\r\n", "PUBLISH", "c", "m")
		d.want(":0\r\n", "PUBLISH", "c", "m")
	})
}

// TestNewPasswordEndsSubscriptions checks that a subscriber is disconnected when its namespace gets a
// password.
func TestNewPasswordEndsSubscriptions(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		cl := newCluster(t, 1, nil, oneNamespace(1))
		c := cl.nodes[0].dial(NamespacePort)
		c.want(confirmed("subscribe", "c", 1), "SUBSCRIBE", "c")
		locked := *cl.namespaces["default"]
		locked.Password = "secret"
		now := &locked
		cl.nodes[0].sees.Store(&now)
		if _, err := c.rd.ReadByte(); err == nil {
			t.Error("the subscriber is still connected")
		}
	})
}

// TestPublishAcrossACutLine checks that a short cut delays messages, and that a long one disconnects exactly the
// subscribers who miss some.
func TestPublishAcrossACutLine(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		network := memnet.New()
		all, publishers := network.Host(), network.Host()
		cl := newClusterOn(t, all, 2, func(o *Options) {
			if o.NodeID == 1 {
				o.DialOptions = []grpc.DialOption{direct.Dial(publishers.Dial).Option()}
			}
		}, oneNamespace(1))
		cl.connectNodes()
		subscriber := func(command, name string) *client {
			c := cl.nodes[1].dial(NamespacePort)
			c.want(confirmed(command, name, 1), command, name)
			return c
		}
		plain, pattern := subscriber("subscribe", "news"), subscriber("psubscribe", "n*")
		shard, other := subscriber("ssubscribe", "news"), subscriber("subscribe", "weather")
		from := cl.nodes[0].dial(NamespacePort)
		publishInCut := func(before, after time.Duration) {
			publishers.Block(all, true)
			time.Sleep(before)
			from.want(":0\r\n", "PUBLISH", "news", "m")
			from.want(":0\r\n", "SPUBLISH", "news", "m")
			time.Sleep(after)
			publishers.Block(all, false)
			time.Sleep(5 * time.Second)
			for _, c := range []*client{plain, pattern, shard, other, from} {
				c.nc.SetDeadline(time.Now().Add(testkit.Patience))
			}
		}
		publishInCut(5*time.Second, 15*time.Second)
		plain.expect(message("message", "news", "m"))
		pattern.expect(message("pmessage", "n*", "news", "m"))
		shard.expect(message("smessage", "news", "m"))
		// The sender must have closed its connection, which takes 15 s. A message in its socket may arrive after
		// any cut, and then nobody has missed it.
		publishInCut(20*time.Second, 25*time.Second)
		plain.ended()
		pattern.ended()
		shard.ended()
		from.want(":1\r\n", "PUBLISH", "weather", "fine")
		other.expect(message("message", "weather", "fine"))
	})
}
