package resp

import (
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// TestSpreadMSetEX: MSETEX spreads over partitions as MSET does. With a condition it is refused, as
// MSETNX is.
func TestSpreadMSetEX(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		ns := oneNamespace(4)
		cl := newCluster(t, 2, nil, ns)
		c := cl.nodes[0].dial(NamespacePort)
		a, b, a2 := keyIn(ns, 0, "t:a"), keyIn(ns, 3, "t:b"), keyIn(ns, 0, "t:c")
		holds := func(values ...string) {
			t.Helper()
			c.want(encode(values...), "MGET", a, b, a2)
			for _, key := range []string{a, b, a2} {
				c.want(":4102444800\r\n", "EXPIRETIME", key)
			}
		}
		c.want(":1\r\n", "MSETEX", "3", a, "1", b, "nx", a2, "3", "EXAT", "4102444800")
		holds("1", "nx", "3")

		c.want("-"+crossSlot+"\r\n", "MSETEX", "2", a, "x", b, "x", "XX")
		c.want("-"+crossSlot+"\r\n", "MSETEX", "2", a, "x", b, "x", "EX", "1", "NX")
		c.want("-ERR syntax error\r\n", "MSETEX", "2", a, "x", b, "x", a2, "x")
		c.want("-ERR invalid expire time in 'msetex' command\r\n", "MSETEX", "2", a, "x", b, "x", "EX", "0")
		c.want("-ERR wrong number of key-value pairs\r\n", "MSETEX", "2", a, "x", b)
		c.want(":0\r\n", "MSETEX", "2", a, "x", a2, "x", "NX")
		cl.nodes[0].dial(ClusterPort).want("-"+crossSlot+"\r\n", "MSETEX", "2", a, "x", b, "x")
		holds("1", "nx", "3")

		cl.nodes[1].dial(SharedPort).want(":1\r\n", "MSETEX", "2", "default:"+a, "4", "default:"+b, "5", "KEEPTTL")
		holds("4", "5", "3")

		c.want("+OK\r\n", "MULTI")
		c.want("+QUEUED\r\n", "MSETEX", "2", b, "6", a2, "7", "KEEPTTL")
		c.want("*1\r\n:1\r\n", "EXEC")
		c.want("+OK\r\n", "MULTI")
		c.want("-"+crossSlot+"\r\n", "MSETEX", "2", a, "x", b, "x", "XX")
		c.want("+OK\r\n", "DISCARD")
		holds("4", "6", "7")
	})
}

// TestSpreadJSONMGet: each partition gets its keys and the path.
func TestSpreadJSONMGet(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		ns := oneNamespace(4)
		cl := newCluster(t, 2, nil, ns)
		c, shared := cl.nodes[0].dial(NamespacePort), cl.nodes[1].dial(SharedPort)
		a, b, a2 := keyIn(ns, 0, "t:a"), keyIn(ns, 3, "t:b"), keyIn(ns, 0, "t:c")
		c.want("+OK\r\n", "JSON.SET", a, "", `{"x:y":1}`)
		c.want("+OK\r\n", "JSON.SET", b, "", `{"x:y":2}`)
		c.want("+OK\r\n", "JSON.SET", a2, "", `{"x:y":3}`)
		for _, name := range []string{"JSON.MGET", "json.mkget"} {
			c.want(encode("1", "2", "3"), name, a, b, a2, "x:y")
			shared.want(encode("2", "1"), name, "default:"+b, "default:"+a, "x:y")
			shared.want(encode("3"), name, "default:"+a2, "x:y")
			cl.nodes[0].dial(ClusterPort).want("-"+crossSlot+"\r\n", name, a, b, "x:y")
			c.want("+OK\r\n", "MULTI")
			c.want("+QUEUED\r\n", name, b, a, "x:y")
			c.want("*1\r\n"+encode("2", "1"), "EXEC")
		}
	})
}
