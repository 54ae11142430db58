package resp

import (
	"fmt"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
)

func TestClusterGetKeysInSlot(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		cl := newCluster(t, 2, func(o *Options) { o.Limits.Event = 1000 }, oneNamespace(2))
		c, slot := cl.nodes[0].dial(NamespacePort), fmt.Sprint(keySlot([]byte("a"))) // node 2 leads it
		c.want("+OK\r\n", "MSET", "{a}1", "v", "{a}2", "v", "{a}3", "v", keyIn(oneNamespace(2), 1, "other"), "v")
		for _, c := range []*client{c, cl.nodes[1].dial(ClusterPort)} {
			c.want(encode("{a}1", "{a}2", "{a}3"), "CLUSTER", "GETKEYSINSLOT", slot, "10")
			c.want(encode("{a}1", "{a}2"), "CLUSTER", "GETKEYSINSLOT", slot, "2")
			c.want("*0\r\n", "CLUSTER", "GETKEYSINSLOT", slot, "0")
			c.want("*0\r\n", "CLUSTER", "GETKEYSINSLOT", "16383", "10")
		}
		for _, bad := range [][2]string{{"-1", "1"}, {"16384", "1"}, {"1", "-1"}} {
			c.want("-ERR Invalid slot or number of keys\r\n", "CLUSTER", "GETKEYSINSLOT", bad[0], bad[1])
		}
		c.want("-ERR value is not an integer or out of range\r\n", "CLUSTER", "GETKEYSINSLOT", "16384", "x")
		cl.nodes[0].dial(SharedPort).want("-"+noClusterMode+"\r\n", "CLUSTER", "GETKEYSINSLOT", slot, "1")

		for i := range 10 {
			c.want("+OK\r\n", "SET", "{a}"+strings.Repeat("k", 100+i), "v")
		}
		c.want("-ERR the keys are longer than max_event_bytes together: ask for fewer, or use SCAN\r\n",
			"CLUSTER", "GETKEYSINSLOT", slot, "20")
	})
}

func TestClusterReplicas(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		cl := newCluster(t, 3, nil, oneNamespace(2)) // node 3 leads nothing
		c := cl.nodes[2].dial(ClusterPort)
		port := cl.nodes[2].node.ClusterPort
		line := fmt.Sprintf("%s 127.0.0.1:%d@%d myself,slave %s 0 0 1 connected", hexID(3), port, port, hexID(1))
		if nodes := c.do("CLUSTER", "NODES"); !strings.Contains(nodes, "\n"+line+"\n") {
			t.Errorf("CLUSTER NODES: %q, want the line %q", nodes, line)
		}
		for _, name := range []string{"REPLICAS", "SLAVES"} {
			c.want(encode(line), "CLUSTER", name, hexID(1))
			c.want("*0\r\n", "CLUSTER", name, hexID(2))
			c.want("-ERR The specified node is not a master\r\n", "CLUSTER", name, hexID(3))
			c.want("-ERR Unknown node a  b\r\n", "CLUSTER", name, "a\r\nb")
		}
	})
}
