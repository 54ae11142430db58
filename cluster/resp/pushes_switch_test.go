package resp

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/store"
)

// during runs do inside the next write that a partition evaluates. The writer's round is then under
// way, so its pushes have to queue.
func (p *fakePartition) during(do func()) {
	once := sync.OnceFunc(do)
	fault := func(*command.Request) command.Outcome {
		once()
		return command.Answered
	}
	p.fault.Store(&fault)
}

// pipeline sends the commands, which are separated by "|", at once. It returns all values that come
// up to the reply to a further command, which it sends when it has the last reply.
func (c *client) pipeline(commands string) (values []string) {
	c.send(strings.ReplaceAll(commands, "|", "\r\n") + "\r\n")
	for range 2 {
		c.send("PING end\r\n")
		for v := c.reply(); !strings.HasSuffix(v, "$3\r\nend\r\n"); v = c.reply() {
			values = append(values, v)
		}
	}
	return values
}

// TestNoPushAfterItsEnd checks that queued pushes come before the reply that ends their source.
func TestNoPushAfterItsEnd(t *testing.T) {
	for _, tc := range []struct{ begin, end, push, last string }{
		{"SUBSCRIBE c", "UNSUBSCRIBE", "message", "unsubscribe"},
		{"PSUBSCRIBE c*", "PUNSUBSCRIBE c*", "pmessage", "punsubscribe"},
		{"SSUBSCRIBE c", "SUNSUBSCRIBE", "smessage", "sunsubscribe"},
		{"SUBSCRIBE c", "RESET", "message", "+RESET"},
		{"SUBSCRIBE c", "AUTH other x", "message", "+OK"},
		{"SUBSCRIBE c", "HELLO 3 AUTH other x", "message", "standalone"},
		{"SUBSCRIBE c", "MULTI|UNSUBSCRIBE|EXEC", "message", "unsubscribe"},
		{"CLIENT TRACKING ON BCAST", "CLIENT TRACKING OFF", "invalidate", "+OK"},
		{"CLIENT TRACKING ON BCAST", "MULTI|CLIENT TRACKING OFF|EXEC", "invalidate", "*1\r\n+OK"},
		{"CLIENT TRACKING ON|GET k", "CLIENT TRACKING OFF", "invalidate", "+OK"},
		{"CLIENT TRACKING ON|GET k", "RESET", "invalidate", "+RESET"},
		{"MONITOR", "RESET", `"PUBLISH"`, "+RESET"},
	} {
		t.Run(tc.begin+", "+tc.end, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				second := &Namespace{Name: "other", Partitions: 1, Hash: store.HashCRC16}
				cl := newCluster(t, 1, nil, oneNamespace(1), second)
				n := cl.nodes[0]
				c, other := n.dial(SharedPort), n.dial(NamespacePort)
				c.pipeline("HELLO 3 AUTH default x|" + tc.begin)
				cl.parts["default"][0].during(func() {
					other.do("PUBLISH", "c", "m")
					other.do("SPUBLISH", "c", "m")
					n.srv.Notify("default", &event.Event{Mutations: []event.Mutation{{Key: []byte("k")}}}, nil, 0)
					n.srv.KeysChanged("default", 0, [][]byte{[]byte("k")}, nil)
				})
				got := c.pipeline("SET x 1|" + tc.end)
				if !strings.Contains(got[len(got)-1], tc.last) || !strings.Contains(strings.Join(got, ""), tc.push) {
					t.Errorf("got %q, want %s and at the end %q", got, tc.push, tc.last)
				}
			})
		})
	}
}

// TestPushesAroundReplies checks that no push comes before the reply that begins its source or
// inside EXEC's reply, and that a transaction drops only the messages of the subscriptions it ends.
func TestPushesAroundReplies(t *testing.T) {
	push := func(s string) string { return ">" + s[1:] }
	const queued, ok = "+QUEUED\r\n", "+OK\r\n"
	for commands, want := range map[string][]string{
		"SET x 1|PUBLISH c m|MULTI|SUBSCRIBE c|EXEC": {
			ok, ":0\r\n", ok, queued, "*1\r\n" + push(confirmed("subscribe", "c", 1)),
		},
		"SUBSCRIBE c|SET x 1|MULTI|PUBLISH c m|PING|EXEC": {
			push(confirmed("subscribe", "c", 1)), ok, ok, queued, queued, "*2\r\n:1\r\n+PONG\r\n",
			push(message("message", "c", "m")),
		},
		"SUBSCRIBE c d|MULTI|PUBLISH c m|PUBLISH d m|UNSUBSCRIBE c|EXEC": {
			push(confirmed("subscribe", "c", 1)), push(confirmed("subscribe", "d", 2)), ok, queued, queued, queued,
			"*3\r\n:1\r\n:1\r\n" + push(confirmed("unsubscribe", "c", 1)), push(message("message", "d", "m")),
		},
	} {
		testkit.Bubble(t, func(t *testing.T) {
			c := newCluster(t, 1, nil, oneNamespace(1)).nodes[0].dial(NamespacePort)
			c.do("HELLO", "3")
			if got := c.pipeline(commands); fmt.Sprint(got) != fmt.Sprint(want) {
				t.Errorf("%s:\ngot  %q\nwant %q", commands, got, want)
			}
		})
	}
	testkit.Bubble(t, func(t *testing.T) {
		cl := newCluster(t, 1, nil, oneNamespace(1))
		n, p := cl.nodes[0], cl.parts["default"][0]
		p.during(func() { n.srv.KeysChanged("default", 0, [][]byte{[]byte("k")}, nil) })
		got := n.dial(NamespacePort).pipeline("HELLO 3|CLIENT TRACKING ON|GET k|SET k 1")
		if got[1] != ok || got[2] != invalid("k") {
			t.Errorf("got %q, want the invalidation after the reply to CLIENT TRACKING", got)
		}
		got = n.dial(NamespacePort).pipeline("SET x 1|PUBLISH c m|MONITOR|ECHO a")
		if got[2] != ok {
			t.Errorf("got %q, want MONITOR's reply before its lines", got)
		}
	})
}
