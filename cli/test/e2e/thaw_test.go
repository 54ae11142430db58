package e2e

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cluster/datanode/config"
)

// TestThawedNodeDropsAbandonedCommands freezes the leader and then a follower. Their clients give up, on connections
// that are open and on those that wait to be accepted.
//
//zankv:test system
func TestThawedNodeDropsAbandonedCommands(t *testing.T) {
	c := ownCluster(t, processes.Options{
		Nodes: 3, Partitions: 1, Replicas: 3,
		Configure: func(_ int, c *config.Config) { c.LeaderReturnSeconds = new(int64) },
	})
	victim, healthy := c.Nodes[0], plain(t, c.Nodes[1].Bound(c.Namespace))
	dial := func() net.Conn {
		conn, err := net.Dial("tcp", victim.Bound(c.Namespace))
		must(t, "connect", err)
		return conn
	}
	for i, lasts := range []time.Duration{4 * time.Second, 1500 * time.Millisecond} {
		makeLeader(t, c, c.Nodes[i])
		open := dial()
		_, err := io.WriteString(open, "PING\r\n")
		must(t, "PING", err)
		_, err = io.ReadFull(open, make([]byte, len("+PONG\r\n")))
		must(t, "PONG", err)

		victim.Signal(syscall.SIGSTOP)
		frozen := time.Now()
		for _, conn := range []net.Conn{open, dial()} {
			_, err = io.WriteString(conn, "SET order paid\r\nBRPOP jobs 2\r\n")
			must(t, "the abandoned commands", err)
			must(t, "close", conn.Close())
		}
		testkit.Await(t, "the newer value", func() error { return healthy.Set(t.Context(), "order", "shipped", 0).Err() })
		must(t, "RPUSH", healthy.RPush(t.Context(), "jobs", "job").Err())
		testkit.Eventually(t, "the freeze has lasted", func() bool { return time.Since(frozen) >= lasts })
		victim.Signal(syscall.SIGCONT)

		testkit.Eventually(t, "four commands count as dropped", func() bool {
			metrics, _ := processes.Get(t.Context(), victim.HTTP(), "/metrics") // empty after an error
			return bytes.Contains(metrics, fmt.Appendf(nil, "\nzankv_abandoned_commands_total %d\n", 4*(i+1)))
		})
		order, jobs := healthy.Get(t.Context(), "order").Val(), healthy.LLen(t.Context(), "jobs").Val()
		if order != "shipped" || jobs != int64(i+1) {
			t.Errorf("after %v: the order is %q, and %d jobs are left, want shipped and %d", lasts, order, jobs, i+1)
		}
		must(t, "the node's return", c.Ready(bounded(t), victim))
	}
}
