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

// TestArraysOfSeveralPartitions: MGET over partitions here and elsewhere is answered within the client's share of
// the budget, and refused beyond it.
func TestArraysOfSeveralPartitions(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		ns := oneNamespace(2)
		cl := tightCluster(t, 2, ns)
		c := cl.nodes[0].dial(NamespacePort)
		keys, want := []string{keyIn(ns, 0, "a"), keyIn(ns, 1, "b")}, ""
		for _, key := range keys {
			value := strings.Repeat(key[:1], 50_000)
			c.want("+OK\r\n", "SET", key, value)
			want += "$50000\r\n" + value + "\r\n"
		}
		mget := func(n int) string { return c.do(append([]string{"MGET"}, slices.Repeat(keys, n)...)...) }
		if got := mget(8); got != "*16\r\n"+strings.Repeat(want, 8) {
			t.Errorf("within the budget: %d bytes, %.100q", len(got), got)
		}
		for _, n := range []int{30, 100} { // too large together, and each by itself
			if got := mget(n); !strings.HasPrefix(got, "-OOM ") {
				t.Errorf("%d times: %.100q", n, got)
			}
		}
		c.nc.Close()
		cl.nodes[0].wantNoBuffers(t)
		cl.nodes[1].wantNoBuffers(t)
	})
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
