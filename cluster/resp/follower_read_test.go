package resp

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// TestReadsAreAnsweredWhereTheyArrive checks which commands a node that doesn't lead answers itself,
// and which it forwards.
func TestReadsAreAnsweredWhereTheyArrive(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		ns := oneNamespace(2)
		cl := newCluster(t, 2, nil, ns)
		n, led := cl.nodes[0], cl.parts[ns.Name][1] // by the other node
		key, other := keyIn(ns, 1, "a"), keyIn(ns, 1, "b")
		c := n.dial(NamespacePort)
		expect := func(what string, in string, want string, forwarded, confirmed uint64) {
			t.Helper()
			before := n.srv.Stats()
			c.send(in)
			if got := c.bytes(len(want)); got != want {
				t.Errorf("%s: %q, want %q", what, got, want)
			}
			after := n.srv.Stats()
			if after.Forwarded-before.Forwarded != forwarded || after.Confirmed-before.Confirmed != confirmed {
				t.Errorf("%s: %d forwarded and %d confirmed, want %d and %d", what,
					after.Forwarded-before.Forwarded, after.Confirmed-before.Confirmed, forwarded, confirmed)
			}
		}
		led.points.Store(true)
		expect("a write", encode("SET", key, "1"), "+OK\r\n", 1, 0)
		if !n.srv.backend.Executor(ns, 1).(*fakeReplica).expected.Load() {
			t.Error("the replica isn't told that clients of its node use the partition")
		}
		expect("a read", encode("GET", key), "$1\r\n1\r\n", 0, 1)
		expect("a read behind a write", encode("SET", key, "2")+encode("GET", key), "+OK\r\n$1\r\n2\r\n", 2, 0)
		expect("reads together", encode("GET", key)+encode("GET", other), "$1\r\n2\r\n$-1\r\n", 0, 2)
		expect("WATCH", encode("WATCH", key), "+OK\r\n", 1, 0)
		expect("a transaction", encode("MULTI")+encode("GET", key)+encode("EXEC"), "+OK\r\n+QUEUED\r\n*1\r\n$1\r\n2\r\n", 1, 0)
		led.late.Store(true)
		expect("a replica that is behind", encode("GET", key), "$1\r\n2\r\n", 1, 0)
		led.late.Store(false)
		led.points.Store(false)
		expect("a leader without a lease", encode("GET", key), "$1\r\n2\r\n", 1, 0)
	})
}

// TestLeaderThatCantBeAsked checks that reads are forwarded whatever keeps the leader from answering questions.
func TestLeaderThatCantBeAsked(t *testing.T) {
	broken := errors.New("broken")
	answers := func(answer []byte, err error) func(context.Context, uint64) (Line, error) {
		return func(context.Context, uint64) (Line, error) {
			return fakeLine(func([]byte) ([]byte, error) { return answer, err }), nil
		}
	}
	const earlier = "an earlier release"
	for what, open := range map[string]func(context.Context, uint64) (Line, error){
		earlier: func(context.Context, uint64) (Line, error) {
			t.Error("a node without lines is dialled")
			return nil, broken
		},
		"no connection":      func(context.Context, uint64) (Line, error) { return nil, broken },
		"a line that breaks": answers(nil, broken),
		"a malformed answer": answers([]byte{0xff}, nil),
		"too few points":     answers(nil, nil),
		"no answer": func(ctx context.Context, _ uint64) (Line, error) {
			return fakeLine(func([]byte) ([]byte, error) { <-ctx.Done(); return nil, broken }), nil
		},
	} {
		t.Run(what, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				ns := oneNamespace(2)
				cl := newCluster(t, 2, func(o *Options) { o.OpenLine = open }, ns)
				cl.parts[ns.Name][1].points.Store(true)
				cl.nodes[1].node.Lines = what != earlier
				c := cl.nodes[0].dial(NamespacePort)
				for range 3 {
					c.want("$-1\r\n", "GET", keyIn(ns, 1, "a"))
				}
				if s := cl.nodes[0].srv.Stats(); s.Forwarded != 3 || s.Confirmed != 0 {
					t.Errorf("%d forwarded, %d confirmed", s.Forwarded, s.Confirmed)
				}
			})
		})
	}
}

func TestLineIsOpenedAgain(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		ns := oneNamespace(2)
		var attempts atomic.Int32
		cl := newCluster(t, 2, func(o *Options) {
			open := o.OpenLine
			o.OpenLine = func(ctx context.Context, node uint64) (Line, error) {
				if attempts.Add(1) == 1 {
					return nil, errors.New("the node is starting")
				}
				return open(ctx, node)
			}
		}, ns)
		cl.parts[ns.Name][1].points.Store(true)
		c := cl.nodes[0].dial(NamespacePort)
		testkit.Eventually(t, "reads are answered here", func() bool {
			c.want("$-1\r\n", "GET", keyIn(ns, 1, "a"))
			return cl.nodes[0].srv.Stats().Confirmed > 0
		})
	})
}

func TestMalformedQuestion(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		if answer, err := newCluster(t, 1, nil, oneNamespace(1)).nodes[0].srv.ReadPoints([]byte{0xff}); err == nil {
			t.Errorf("the answer is %q", answer)
		}
	})
}
