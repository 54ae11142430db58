package resp

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/command"
)

// spreadCluster has two nodes and four partitions with a key in each.
func spreadCluster(t *testing.T, change func(*Options)) (cl *fakeCluster, parts []*fakePartition, keys []string) {
	ns := oneNamespace(4)
	cl = newCluster(t, 2, change, ns)
	parts = cl.parts[ns.Name]
	for p := range parts {
		keys = append(keys, keyIn(ns, p, "key"))
	}
	return cl, parts, keys
}

func allWait(t *testing.T, parts []*fakePartition, n int) {
	t.Helper()
	testkit.Eventually(t, "it waits everywhere", func() bool {
		for _, p := range parts {
			if p.waiting() != n {
				return false
			}
		}
		return true
	})
}

// TestSpreadWait checks commands that wait for keys of four partitions (setifeq stands for blmpop).
func TestSpreadWait(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		cl, parts, k := spreadCluster(t, nil)
		for _, n := range cl.nodes {
			c, other := n.dial(NamespacePort), n.dial(NamespacePort)
			other.want("+OK\r\n", "MSET", k[2], "2", k[1], "1", k[3], "3")
			for _, p := range []int{3, 1, 2} { // the keys' order counts
				c.want(popped(k[p], string('0'+rune(p))), "SETIFEQ", "0", "4", k[0], k[3], k[1], k[2])
			}
			for p := range parts {
				c.send(encode("SETIFEQ", "0", "5", k[0], k[3], k[0], k[1], k[2]) + encode("PING"))
				allWait(t, parts, 1)
				testkit.Eventually(t, "it counts as blocked", func() bool { return n.srv.Stats().Blocked == 1 })
				other.want("+OK\r\n", "SET", k[p], "v")
				if got := c.reply(); got != popped(k[p], "v") {
					t.Errorf("got %q", got)
				}
				if got := c.reply(); got != "+PONG\r\n" {
					t.Errorf("behind it: %q", got)
				}
				allWait(t, parts, 0)
			}
			other.want(":0\r\n", "DBSIZE")
			c.want("*-1\r\n", "SETIFEQ", "0.05", "2", k[0], k[1])
			c.want("-ERR timeout is not a float or out of range\r\n", "SETIFEQ", "x", "2", k[0], k[1])
		}
		shared := cl.nodes[0].dial(SharedPort)
		for p := range 2 {
			k[p] = "default:" + keyIn(cl.namespaces["default"], p, "t:k")
		}
		shared.send(encode("SETIFEQ", "0", "2", k[0], k[1]))
		allWait(t, parts[:2], 1)
		cl.nodes[0].dial(SharedPort).want("+OK\r\n", "SET", k[1], "v")
		if got := shared.reply(); got != popped(k[1], "v") {
			t.Errorf("on the shared port: %q", got)
		}
		cl.nodes[0].dial(ClusterPort).want("-"+crossSlot+"\r\n", "SETIFEQ", "0", "2", k[0], k[1])
	})
}

// TestSpreadWaitEnds checks what ends a wait for several partitions besides an item.
func TestSpreadWaitEnds(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		cl, parts, k := spreadCluster(t, nil)
		n := cl.nodes[0]
		c, other := n.dial(NamespacePort), n.dial(NamespacePort)
		id := strings.TrimSpace(c.do("CLIENT", "ID")[1:])
		for how, want := range map[string]string{"TIMEOUT": "*-1\r\n", "ERROR": "-" + command.ErrUnblocked + "\r\n"} {
			c.send(encode("SETIFEQ", "0", "2", k[0], k[1]))
			allWait(t, parts[:2], 1)
			testkit.Eventually(t, "it counts as blocked", func() bool { return n.srv.Stats().Blocked == 1 })
			other.want(":1\r\n", "CLIENT", "UNBLOCK", id, how)
			if got := c.reply(); got != want {
				t.Errorf("%s: %q", how, got)
			}
		}

		// A wait goes on at new leaders, here and on the other node.
		c.send(encode("SETIFEQ", "0", "2", k[0], k[1]))
		allWait(t, parts[:2], 1)
		for _, leader := range []uint64{2, 1, 2} {
			parts[0].lead(leader)
			parts[1].lead(3 - leader)
			allWait(t, parts[:2], 1)
		}
		other.want("+OK\r\n", "SET", k[1], "v")
		if got := c.reply(); got != popped(k[1], "v") {
			t.Errorf("at new leaders: %q", got)
		}

		// Nothing is taken for a client that has gone, or whose node closes.
		c.send(encode("SETIFEQ", "0", "2", k[0], k[1]))
		allWait(t, parts[:2], 1)
		c.nc.Close()
		allWait(t, parts[:2], 0)
		testkit.Eventually(t, "the connection is gone", func() bool { return n.srv.Stats().Clients == 1 })
		c = n.dial(NamespacePort)
		c.send(encode("SETIFEQ", "0", "2", k[0], k[1]))
		allWait(t, parts[:2], 1)
		n.srv.Close()
		if b, _ := io.ReadAll(c.nc); len(b) > 0 {
			t.Errorf("got %q", b)
		}
		parts[0].lead(2)
		parts[1].lead(2)
		other = cl.nodes[1].dial(NamespacePort)
		other.want("+OK\r\n", "MSET", k[0], "v", k[1], "v")
		other.want(":2\r\n", "EXISTS", k[0], k[1])
	})
}

// TestSpreadWaitWithoutLeader checks that the client doesn't get a timeout that no leader has confirmed.
func TestSpreadWaitWithoutLeader(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		cl, parts, k := spreadCluster(t, func(o *Options) { o.RetryFor = 50 * time.Millisecond })
		c := cl.nodes[0].dial(NamespacePort)
		c.send(encode("SETIFEQ", "0", "2", k[0], k[1]))
		allWait(t, parts[:2], 1)
		parts[1].lead(0)
		if got := c.reply(); got != "-"+noLeader+"\r\n" {
			t.Errorf("got %q", got)
		}
		allWait(t, parts[:2], 0)
	})
}

// TestSpreadReadOutlastsTimeout has one partition time out before another has looked at its key (getdel
// stands for xread). The client must get the slow partition's answer.
func TestSpreadReadOutlastsTimeout(t *testing.T) {
	for name, x := range map[string]struct {
		slow   int
		leader uint64 // of the slow partition, once it looks
	}{"here": {2, 1}, "forwarded": {1, 2}, "new leader": {2, 2}, "no leader": {2, 0}} {
		t.Run(name, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				cl, parts, k := spreadCluster(t, func(o *Options) { o.RetryFor = 500 * time.Millisecond })
				c, quick, slow := cl.nodes[0].dial(NamespacePort), parts[0], parts[x.slow]
				c.want("+OK\r\n", "SET", k[x.slow], "v")
				func() {
					slow.mu.Lock()
					defer slow.mu.Unlock()
					c.send(encode("GETDEL", "BLOCK", "1", "STREAMS", k[0], k[x.slow], "0", "0"))
					testkit.Eventually(t, "the quick partition has timed out", func() bool {
						return quick.waits.blocked.Load() > 0 && quick.waiting() == 0
					})
					slow.leader.Store(x.leader)
				}()
				want := "*1\r\n" + popped(k[x.slow], "v")
				if x.leader == 0 {
					want = "-" + noLeader + "\r\n"
				}
				if got := c.reply(); got != want {
					t.Errorf("got %q, want %q", got, want)
				}
			})
		})
	}
}
