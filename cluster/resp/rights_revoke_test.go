package resp

import (
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// setPassword gives the namespace "default" its first password, in the eyes of this node.
func (n *fakeNode) setPassword() {
	ns := new(Namespace)
	*ns = *n.cluster.namespaces["default"]
	ns.Password = "secret"
	n.sees.Store(&ns)
	n.srv.NamespacesChanged()
}

func (n *fakeNode) awaitBlocked(t *testing.T, clients int) {
	t.Helper()
	testkit.Eventually(t, "the clients wait", func() bool { return n.srv.Stats().Blocked == clients })
}

// TestPasswordEndsAnonymousWaits covers each way to wait. DELIFEQ stands for BLPOP, and SETIFEQ for BLMPOP.
func TestPasswordEndsAnonymousWaits(t *testing.T) {
	ns := oneNamespace(2)
	here, there := keyIn(ns, 0, "k"), keyIn(ns, 1, "k")
	for name, scene := range map[string]struct {
		port PortKind
		line string
	}{
		"leader":       {NamespacePort, "DELIFEQ " + here + " 0"},
		"forwarded":    {NamespacePort, "DELIFEQ " + there + " 0"},
		"spread":       {NamespacePort, "SETIFEQ 0 2 " + here + " " + there},
		"cluster port": {ClusterPort, "DELIFEQ " + here + " 0"},
		"prefixed":     {SharedPort, "DELIFEQ default:t:k 0"},
		"feed":         {NamespacePort, "XREAD BLOCK 0 STREAMS " + eventKey + "0 $"},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				cl := newCluster(t, 2, func(o *Options) { o.Feed = newFakeFeed() }, ns)
				n := cl.nodes[0]
				c := n.dial(scene.port)
				c.send(encode(strings.Fields(scene.line)...))
				n.awaitBlocked(t, 1)
				n.setPassword()
				c.expect("-" + noAuth + "\r\n")
				c.ended()
				allWait(t, cl.parts[ns.Name], 0)
			})
		})
	}
}

func TestPasswordSparesWaitsOfItsHolders(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newCluster(t, 1, nil, lockedNamespace("default", "secret")).nodes[0]
		for port, key := range map[PortKind]string{NamespacePort: "k", SharedPort: "default:t:k"} {
			c := n.dial(port)
			c.want("+OK\r\n", "AUTH", "secret")
			c.send(encode("DELIFEQ", key, "3"))
			n.awaitBlocked(t, 1)
			n.srv.NamespacesChanged()
			c.expect("*-1\r\n")
		}
	})
}

func TestPasswordStopsPausedCommands(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newCluster(t, 1, nil, oneNamespace(1)).nodes[0]
		c := n.dial(NamespacePort)
		c.want("+OK\r\n", "CLIENT", "PAUSE", "3000")
		c.send(encode("SET", "k", "v"))
		n.awaitBlocked(t, 1)
		n.setPassword()
		c.expect("-" + noAuth + "\r\n")
	})
}
