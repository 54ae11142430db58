package faults

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cluster/datanode"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/admin"
	"github.com/zankv/zankv/cluster/monitoring/health"
	"github.com/zankv/zankv/cluster/placedriver"
)

const neighbour = "neighbour"

func addNeighbour(c *Cluster, maxClients int) {
	ns := meta.DefaultNamespace()
	ns.Name, ns.Partitions, ns.Replicas, ns.MaxClients, ns.Password = neighbour, 1, 1, maxClients, "secret"
	_, err := admin.CreateNamespace(c.T.Context(), c.Etcd.Store(), admin.CreateOptions{Namespace: ns, MinNodes: 1})
	c.Must(err)
	c.Sleep(5 * time.Second)
}

func awaitFinding(c *Cluster, code health.Code, reason string) {
	c.T.Helper()
	c.Await(reason, func() error {
		found, _, err := c.readDriver()
		for _, f := range found {
			if f.Code == code && strings.Contains(f.Reason, reason) {
				return nil
			}
		}
		return fmt.Errorf("%v, %v", found, err)
	})
}

// leak opens up to so many connections, and returns how many get OK for a command.
func leak(c *Cluster, port, most int, args ...string) (n int) {
	for n < most && connectedTo(c, c.Nodes[0], port)(args...) == "OK" {
		n++
	}
	c.Sleep(time.Second)
	return n
}

func TestLeakLeavesRoomForOthers(t *testing.T) {
	small := func(_ *Node, o *datanode.Options) { o.MaxClients = 100 }
	sampled := func(o *placedriver.Options) { o.SampleEvery = time.Second }
	Run(t, Options{Nodes: 1, Node: small, Driver: sampled}, func(c *Cluster) {
		addNeighbour(c, 0)
		leaked := leak(c, namespacePort, 85, "SET", "k", "1")
		awaitFinding(c, health.ManyClients, "85 belong to namespace default")
		leaked += leak(c, namespacePort, 100, "SET", "k", "1")
		if others := leak(c, redisPort, 100, "AUTH", neighbour, "secret"); leaked != 95 || others != 3 {
			c.T.Errorf("the leak has %d connections, and its neighbour %d", leaked, others)
		}
		c.Red(health.ClientsRefused)
		consoleShows(c, "/", "Clients by namespace", `<td>default<td class="number">95<`)

		if got := connectedTo(c, c.Nodes[0], redisPort)("CLIENT", "KILL", "LADDR", c.Nodes[0].RedisAddress()); got != "95" {
			c.T.Errorf("the operator's CLIENT KILL: %s", got)
		}
		c.Sleep(time.Minute)
		c.Green()
	})
}

func TestNamespaceLimitsItsClients(t *testing.T) {
	Run(t, Options{Nodes: 1, Namespace: func(ns *meta.Namespace) { ns.MaxClients = 10 }}, func(c *Cluster) {
		addNeighbour(c, 3)
		got := fmt.Sprint(leak(c, namespacePort, 4, "SELECT", "1"), leak(c, clusterPort, 4, "SET", "k", "1"),
			leak(c, redisPort, 9, "SET", "default:t:k", "1"), leak(c, namespacePort, 9, "SET", "k", "1"),
			leak(c, redisPort, 9, "AUTH", neighbour, "secret"))
		if got != "4 4 2 0 3" {
			c.T.Errorf("the ports have admitted %s", got)
		}
		awaitFinding(c, health.ManyClients, "namespace default has 10 of its 10 connections")
		awaitFinding(c, health.ClientsRefused, "namespace neighbour at the limit namespace_clients")
	})
}

// The finding lasts while connections without a login are closed, and ends a minute after the last one.
func TestSilentConnectionsLeaveRoom(t *testing.T) {
	small := func(_ *Node, o *datanode.Options) { o.MaxClients = 20 }
	Run(t, Options{Nodes: 1, Node: small}, func(c *Cluster) {
		addNeighbour(c, 0)
		for range 30 {
			connectedTo(c, c.Nodes[0], redisPort)
		}
		if got := leak(c, redisPort, 5, "AUTH", neighbour, "secret"); got != 5 {
			c.T.Errorf("%d of 5 clients have logged in", got)
		}
		awaitFinding(c, health.ClientsRefused, "the shared port at the limit no_login")
		c.Sleep(time.Minute)
		c.Green()
	})
}
