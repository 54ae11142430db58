package faults

import (
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/zankv/zankv/cluster/datanode"
	"github.com/zankv/zankv/cluster/nodeapi"
)

const sentinelPort = clusterPort + 1

func withSentinel(n *Node, o *datanode.Options) {
	o.Listeners.Sentinel = map[string]net.Listener{Namespace: n.process.listen(n.firstPort + sentinelPort)}
}

// subscribeToSentinels returns a function that expects that no Sentinel has published anything since.
func subscribeToSentinels(c *Cluster) (expectSilence func()) {
	var subscribers []userClient
	for _, n := range c.Nodes {
		subscribers = append(subscribers, dialPort(n, sentinelPort).want("psubscribe", "PSUBSCRIBE *"))
	}
	return func() {
		for _, s := range subscribers {
			s.want("pong", "PING")
		}
	}
}

// Clients drop their connections, amid a command, when the master changes. The first master restarts, so that a new
// choice would have another result.
func TestGrowthKeepsTheMaster(t *testing.T) {
	t.Parallel()
	Run(t, Options{Nodes: 4, Node: withSentinel}, func(c *Cluster) {
		c.Sleep(5 * time.Second)
		var first nodeapi.Primary
		c.Must(c.Nodes[0].Call(http.MethodGet, "/primary/"+Namespace, &first))
		for _, n := range c.Nodes {
			if n.RedisAddress() == first.Master {
				n.Stop()
				c.Sleep(5 * time.Second)
				n.Start()
			}
		}
		c.Green()
		c.Sleep(5 * time.Second)
		expectSilence := subscribeToSentinels(c)
		for _, partitions := range []int{2, 4} {
			c.Driver.Grow(partitions)
			awaitGrown(c, partitions)
			c.Sleep(5 * time.Second)
		}
		expectSilence()
	})
}
