package e2e

import (
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cluster/datanode/config"
)

// byName is a name of this machine that Go doesn't recognize as local. Go never uses a proxy for
// "localhost" and 127.0.0.1.
const byName = "LOCALHOST"

// TestNobodyAsksAProxyForANode checks that nodes and commands connect to nodes directly, even if
// the environment names a proxy. Such a proxy is meant for the internet.
func TestNobodyAsksAProxyForANode(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, "listen", err)
	var asked atomic.Int64
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			asked.Add(1)
			_ = conn.Close()
		}
	}()
	defer l.Close()
	env := []string{"NO_PROXY=", "no_proxy="}
	for _, name := range []string{"HTTPS_PROXY", "HTTP_PROXY", "ALL_PROXY", "GRPC_PROXY"} {
		env = append(env, name+"=http://"+l.Addr().String(), strings.ToLower(name)+"=http://"+l.Addr().String())
	}
	c := ownCluster(t, processes.Options{
		Nodes: 2, Partitions: 4, Replicas: 1, Env: func(int) []string { return env },
		Configure: func(_ int, c *config.Config) {
			c.BroadcastAddr = byName
			c.EtcdAddresses[0] = strings.Replace(c.EtcdAddresses[0], "127.0.0.1", byName, 1)
		},
	})
	for i, n := range c.Nodes { // each node leads two partitions and forwards commands for the others
		client := plain(t, n.Bound("default"))
		for key := range 20 {
			must(t, "SET", client.Set(t.Context(), fmt.Sprintf("%d:%d", i, key), "v", 0).Err())
		}
		httpGet(t, "http://"+n.HTTP()+"/synceronly", http.StatusOK) // asks both nodes
	}
	node := net.JoinHostPort(byName, port(c.Nodes[0].GRPC()))
	for _, line := range [][]string{
		{built.CDC, "changefeed", "list", "--nodes", node},
		{built.CDC, "tail", "--nodes", node, "--from", "earliest"},
		{built.Repair, "conflicts", "list", "--cluster", node},
	} {
		succeeds(t, "env", append(append([]string{}, env...), line...)...)
	}
	if n := asked.Load(); n != 0 {
		t.Errorf("the proxy was asked %d times", n)
	}
}
