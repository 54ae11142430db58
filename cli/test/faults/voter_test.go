package faults

import (
	"fmt"
	"net/http"
	"sync"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/datanode"
	"github.com/zankv/zankv/cluster/monitoring/health"
)

// Kubernetes evicts a pod while all others pass their probe. So a node on which the others can't rely must fail it.
func TestProbeProtectsWhatSafeToStopProtects(t *testing.T) {
	var full sync.Map
	disk := func(n *Node, o *datanode.Options) {
		o.DiskSpace = func(dir string) (free, size uint64) {
			free, size = testkit.EmptyDisk(dir)
			if _, is := full.Load(n); is {
				free = 1 << 20
			}
			return free, size
		}
	}
	Run(t, Options{Node: disk}, func(c *Cluster) {
		await := func(what string, want ...bool) {
			c.Await(what, func() error {
				for i, n := range c.Nodes {
					if err := n.Call(http.MethodGet, "/health?voter=true", nil); (err == nil) != want[i] {
						return fmt.Errorf("%s: %w", n, err)
					}
				}
				return nil
			})
		}
		await("healthy nodes", true, true, true)
		full.Store(c.Nodes[0], true)
		c.Red(health.DiskFull)
		await("one full disk", false, true, true)
		c.Must(c.Nodes[0].Call(http.MethodGet, "/health", nil))
		if c.Driver.Call(http.MethodGet, fmt.Sprint("/cluster/node/safe-to-stop?node=", c.Nodes[1].ID()), nil) == nil {
			c.T.Error("a healthy node is safe to stop")
		}
		full.Store(c.Nodes[1], true)
		full.Store(c.Nodes[2], true)
		await("clients that can still read and delete", true, true, true)
		full.Clear()
		c.Green()
		await("free disks", true, true, true)
	})
}
