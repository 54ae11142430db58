package resp

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/zankv/zankv/cdc/base/testkit"
)

const testBudget = 4 << 20

func tightCluster(t *testing.T, nodes int, ns *Namespace) *fakeCluster {
	return newCluster(t, nodes, func(o *Options) { o.MemoryBudget = testBudget }, ns)
}

func (n *fakeNode) wantNoBuffers(t *testing.T) {
	t.Helper()
	synctest.Wait()
	if used, kept := n.srv.Stats().BufferBytes, n.srv.lasting.Load(); used != 0 || kept != 0 {
		t.Errorf("%d bytes of the budget are in use, %d for lasting state", used, kept)
	}
}

// TestArraysOfSeveralPartitions: MGET over partitions here and elsewhere comes in parts if it doesn't fit.
func TestArraysOfSeveralPartitions(t *testing.T) {
	for nodes := 1; nodes <= 2; nodes++ {
		testkit.Bubble(t, func(t *testing.T) {
			ns := oneNamespace(2)
			cl := tightCluster(t, nodes, ns)
			c := cl.nodes[0].dial(NamespacePort)
			keys, want := []string{"none", keyIn(ns, 1, "a"), keyIn(ns, 0, "b")}, "$-1\r\n"
			for _, key := range keys[1:] {
				value := strings.Repeat(key[:1], 50_000)
				c.want("+OK\r\n", "SET", key, value)
				want += "$50000\r\n" + value + "\r\n"
			}
			mget := func(n int) string { return encode(append([]string{"MGET"}, slices.Repeat(keys, n)...)...) }
			for _, n := range []int{8, 30, 100} { // it fits; too large together; each part too large
				c.send(encode("PING") + mget(n) + encode("PING"))
				c.expect("+PONG\r\n")
				all := fmt.Sprintf("*%d\r\n", 3*n) + strings.Repeat(want, n)
				if got := c.bytes(len(all)); got != all {
					t.Errorf("%d nodes, %d times: %d bytes, %.100q", nodes, n, len(got), got)
				}
				c.expect("+PONG\r\n")
			}
			c.send(mget(100))
			c.bytes(1 << 20)
			c.nc.Close()
			for _, n := range cl.nodes {
				n.wantNoBuffers(t)
			}
			for i, p := range cl.parts[ns.Name] {
				if p.reading.Load() != 0 {
					t.Errorf("partition %d is still read for a client that is gone", i)
				}
			}
		})
	}
}

// TestSlowReadersShareTheBudget: replies that clients don't take count until they are gone.
func TestSlowReadersShareTheBudget(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := tightCluster(t, 1, oneNamespace(1)).nodes[0]
		c := n.dial(NamespacePort)
		c.want("+OK\r\n", "SET", "big", strings.Repeat("x", 1800<<10))
		c.nc.Close()
		var slow []*client
		for range 2 {
			synctest.Wait()
			slow = append(slow, n.dial(NamespacePort))
			slow[len(slow)-1].send(strings.Repeat(encode("GET", "big"), 20))
		}
		synctest.Wait()
		c = n.dial(NamespacePort)
		if got := c.do("GET", "big"); !strings.HasPrefix(got, "-OOM ") || !strings.Contains(got, "try again later") {
			t.Errorf("while the budget is used: %.200q", got)
		}
		c.want("+OK\r\n", "SET", "small", "v")
		c.want("$1\r\nv\r\n", "GET", "small")
		for _, s := range slow {
			s.nc.Close()
		}
		n.wantNoBuffers(t)
		if got := c.do("GET", "big"); len(got) < 1800<<10 {
			t.Errorf("afterwards: %.200q", got)
		}
	})
}

// TestARefusedReadStaysBeforeLaterWrites: such a read must not run again, because it would see the write.
func TestARefusedReadStaysBeforeLaterWrites(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := tightCluster(t, 1, oneNamespace(1)).nodes[0]
		c := n.dial(NamespacePort)
		c.want("+OK\r\n", "SET", "k", strings.Repeat("x", 60_000))
		mget := encode(append([]string{"MGET"}, slices.Repeat([]string{"k"}, 50)...)...)
		c.send(encode("SET", "other", "v") + mget + encode("SET", "k", "new"))
		for _, want := range []string{"+OK", "-OOM ", "+OK"} {
			if got := c.reply(); !strings.HasPrefix(got, want) {
				t.Errorf("got %.100q, want %q", got, want)
			}
		}
	})
}

func TestRepeatedDescriptionsAreRefused(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := tightCluster(t, 1, oneNamespace(1)).nodes[0]
		c := n.dial(NamespacePort)
		c.send(encode("PING") + encode(append([]string{"COMMAND", "DOCS"}, slices.Repeat([]string{"client"}, 1000)...)...))
		c.expect("+PONG\r\n")
		if got := c.reply(); !strings.HasPrefix(got, "-OOM ") {
			t.Errorf("got %.100q", got)
		}
		c.nc.Close()
		n.wantNoBuffers(t)
	})
}

// TestLastingStateLeavesRoom: what clients keep takes a third of the budget at most.
func TestLastingStateLeavesRoom(t *testing.T) {
	for _, start := range []string{"SUBSCRIBE", "PSUBSCRIBE", "WATCH", "CLIENT TRACKING ON BCAST PREFIX"} {
		testkit.Bubble(t, func(t *testing.T) {
			n := tightCluster(t, 1, oneNamespace(1)).nodes[0]
			c, got := n.dial(NamespacePort), ""
			for i := 0; i < 200 && !strings.HasPrefix(got, "-"); i++ {
				got = c.do(append(strings.Fields(start), fmt.Sprint(i, strings.Repeat("x", 10_000)))...)
			}
			if kept := n.srv.lasting.Load(); got != "-"+keepsTooMuch+"\r\n" || kept > testBudget/3 || kept < testBudget/4 {
				t.Errorf("%s: %d bytes, %.100q", start, kept, got)
			}
			other := n.dial(NamespacePort)
			other.want("+OK\r\n", "SET", "big", strings.Repeat("x", 1<<20))
			other.nc.Close()
			c.nc.Close()
			n.wantNoBuffers(t)
		})
	}
}

func TestLongClientNames(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		c := tightCluster(t, 1, oneNamespace(1)).nodes[0].dial(NamespacePort)
		name := strings.Repeat("x", longestName)
		c.want("+OK\r\n", "CLIENT", "SETNAME", name)
		for _, start := range []string{"CLIENT SETNAME", "CLIENT SETINFO LIB-NAME", "HELLO 2 SETNAME"} {
			c.want("-ERR the name is longer than 4096 bytes\r\n", append(strings.Fields(start), name+"x")...)
		}
	})
}
