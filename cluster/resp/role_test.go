package resp

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// TestRoleFollowsWrites checks that INFO, ROLE and HELLO say "master" exactly where a write is accepted.
func TestRoleFollowsWrites(t *testing.T) {
	for _, forward := range []bool{true, false} {
		testkit.Bubble(t, func(t *testing.T) {
			ns := oneNamespace(2)
			ns.Forward = forward
			cl := newCluster(t, 3, nil, ns) // node 3 leads nothing
			first := cl.nodes[0].node
			ports := map[PortKind]int{
				SharedPort: first.RedisPort, NamespacePort: first.NamespacePort, ClusterPort: first.ClusterPort,
			}
			for i, n := range cl.nodes {
				for kind, port := range ports {
					c := n.dial(kind)
					c.want("+OK\r\n", "AUTH", "default", "any")
					want := map[string]string{
						"INFO replication": "\nrole:master\r\n", "ROLE": "*3\r\n$6\r\nmaster\r\n:0\r\n*0\r\n",
						"HELLO": "role\r\n$6\r\nmaster\r\n",
					}
					if c.do("SET", keyIn(ns, i%2, "k"), "v") != "+OK\r\n" {
						want["INFO replication"] = fmt.Sprintf("\nrole:slave\r\nmaster_host:127.0.0.1\r\nmaster_port:%d\r\n", port)
						want["ROLE"] = fmt.Sprintf("*5\r\n$5\r\nslave\r\n$9\r\n127.0.0.1\r\n:%d\r\n$9\r\nconnected\r\n:0\r\n", port)
						want["HELLO"] = "role\r\n$7\r\nreplica\r\n"
					}
					for line, part := range want {
						if got := c.do(strings.Fields(line)...); !strings.Contains(got, part) {
							t.Errorf("forward %v, node %d, port %v: %s is %q, want %q", forward, i+1, kind, line, got, part)
						}
					}
				}
			}
			if got := cl.nodes[2].dial(SharedPort).do("INFO"); !strings.Contains(got, "\nrole:master\r\n") {
				t.Errorf("without a namespace: %q", got)
			}
		})
	}
}

func TestLinkDownSince(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		var lacks atomic.Bool
		tune := func(o *Options) { o.LacksQuorum = func(string) bool { return lacks.Load() } }
		c := newCluster(t, 1, tune, oneNamespace(1)).nodes[0].dial(NamespacePort)
		for range 2 { // the second outage counts from its own beginning
			lacks.Store(true)
			time.Sleep(4 * time.Second)
			if got := c.do("INFO", "replication"); !strings.Contains(got, "master_link_down_since_seconds:3\r") {
				t.Errorf("without a quorum: %q", got)
			}
			lacks.Store(false)
			time.Sleep(2 * time.Second)
		}
	})
}
