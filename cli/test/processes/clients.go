package processes

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cluster/nodeapi"
)

// Leader returns the index of the node that leads a partition. It waits until a node names one.
func (c *Cluster) Leader(ctx context.Context, partition int) (leader int, err error) {
	return c.LeaderOfSlot(ctx, c.Namespace, (partition*slots+c.Partitions-1)/c.Partitions)
}

const slots = 16384

// LeaderOfSlot is Leader for a hash slot of any namespace.
func (c *Cluster) LeaderOfSlot(ctx context.Context, namespace string, slot int) (leader int, err error) {
	err = wait.Until(ctx, func(ctx context.Context) error {
		errs := []error{fmt.Errorf("processes: slot %d of %s has no leader", slot, namespace)}
		for _, n := range c.Nodes {
			if n.cmd == nil {
				continue
			}
			ports, err := LeaderPorts(ctx, n.Cluster(namespace), slot)
			if err != nil {
				errs = append(errs, err)
				continue
			}
			leads := func(n *Node) bool { return n.Config.ClusterPorts[namespace] == ports[0] }
			if leader = slices.IndexFunc(c.Nodes, leads); leader >= 0 {
				return nil
			}
		}
		return errors.Join(errs...)
	})
	return leader, err
}

// Dialer returns a dialer for go-redis that has TLS if a context's credentials have: see direct.CredentialsOf.
func Dialer(of context.Context) func(ctx context.Context, network, addr string) (net.Conn, error) {
	credentials, err := direct.CredentialsOf(of)
	return func(ctx context.Context, _, addr string) (net.Conn, error) {
		if err != nil {
			return nil, err
		}
		return credentials.Dial(ctx, addr)
	}
}

// LeaderPorts asks the server at addr for the cluster port of each slot's leader. During an election that is
// the last one.
func LeaderPorts(ctx context.Context, addr string, slots ...int) (ports []int, err error) {
	client := redis.NewClient(&redis.Options{Addr: addr, MaxRetries: -1, Dialer: Dialer(ctx)})
	defer client.Close()
	shards, err := client.ClusterShards(ctx).Result()
	if err != nil {
		return nil, err
	}
	leads := func(n redis.Node) bool { return n.Role == "master" && n.Health == "online" }
	for _, slot := range slots {
		holds := func(r redis.SlotRange) bool { return r.Start <= int64(slot) && int64(slot) <= r.End }
		i := slices.IndexFunc(shards, func(s redis.ClusterShard) bool {
			return slices.ContainsFunc(s.Slots, holds) && slices.ContainsFunc(s.Nodes, leads)
		})
		if i < 0 {
			return nil, fmt.Errorf("CLUSTER SHARDS: nobody leads slot %d", slot)
		}
		ports = append(ports, int(shards[i].Nodes[slices.IndexFunc(shards[i].Nodes, leads)].Port))
	}
	return ports, nil
}

// AnyNode returns a dialer for go-redis that acts as a load balancer. It connects to the next node
// that accepts the connection, and begins with the given one.
func (c *Cluster) AnyNode(first int) func(ctx context.Context, network, addr string) (net.Conn, error) {
	var next atomic.Int64
	next.Store(int64(first))
	return func(ctx context.Context, _, _ string) (conn net.Conn, err error) {
		for range c.Nodes {
			n := c.Nodes[int(next.Add(1)-1)%len(c.Nodes)]
			if conn, err = new(net.Dialer).DialContext(ctx, "tcp", n.Bound(c.Namespace)); err == nil {
				return conn, nil
			}
		}
		return nil, err
	}
}

// Healthy waits until a node's /health answers with 200.
func (n *Node) Healthy(ctx context.Context) error {
	return n.await(ctx, func(ctx context.Context) error { return GetJSON(ctx, n.HTTP(), "/health", nil) })
}

// api sends HTTP requests to nodes and placement drivers.
var api = nodeapi.Client{HTTP: direct.HTTP(1, nil), Limit: 1 << 30}

// Get returns a page of the HTTP server at addr. Any status but 200 is an error.
func Get(ctx context.Context, addr, path string) ([]byte, error) {
	a, err := api.Do(ctx, nodeapi.Request{Address: addr, Target: path})
	if err != nil {
		return nil, err
	}
	if a.StatusCode != http.StatusOK {
		err = fmt.Errorf("GET %s: %s: %s", a.Request.URL, a.Status, a.Body)
	}
	return a.Body, err
}

// GetJSON decodes the page that Get returns. If into is nil, only the status counts.
func GetJSON(ctx context.Context, addr, path string, into any) error {
	body, err := Get(ctx, addr, path)
	if err != nil || into == nil {
		return err
	}
	return json.Unmarshal(body, into)
}

// FirstIndex returns the first index in the node's log of a partition, such as default-0.
func (n *Node) FirstIndex(ctx context.Context, partition string) (uint64, error) {
	var stats nodeapi.Stats
	if err := GetJSON(ctx, n.HTTP(), "/stats?leader_only=false", &stats); err != nil {
		return 0, fmt.Errorf("processes: stats of %s: %w", n.Name, err)
	}
	for _, p := range stats.Stats.Partitions {
		if p.Name == partition {
			return p.Log.First, nil
		}
	}
	return 0, fmt.Errorf("processes: %s has no partition %s", n.Name, partition)
}

// Sentinels returns the addresses of the Sentinel ports on all nodes.
func (c *Cluster) Sentinels() (addrs []string) {
	for _, n := range c.Nodes {
		addrs = append(addrs, n.Sentinel(c.Namespace))
	}
	return addrs
}

// Master returns the node that a running node's Sentinel names. It waits until that is one of this cluster.
func (c *Cluster) Master(ctx context.Context) (master *Node, err error) {
	asked := c.Nodes[slices.IndexFunc(c.Nodes, func(n *Node) bool { return n.PID() != 0 })]
	client := redis.NewSentinelClient(&redis.Options{Addr: asked.Sentinel(c.Namespace), Dialer: Dialer(ctx)})
	defer client.Close()
	err = wait.Until(ctx, func(ctx context.Context) error {
		named, err := client.GetMasterAddrByName(ctx, c.Namespace).Result()
		for _, master = range c.Nodes {
			if err == nil && master.Bound(c.Namespace) == net.JoinHostPort(named[0], named[1]) {
				return nil
			}
		}
		return errors.Join(err, fmt.Errorf("processes: %s names %v", asked.Name, named))
	})
	return master, err
}

// FollowPeer makes another cluster's nodes the Sentinel peers of Namespace. It needs a placement driver.
func (c *Cluster) FollowPeer(ctx context.Context, other *Cluster) error {
	var peers []string
	for _, n := range other.Nodes {
		peers = append(peers, n.HTTP())
	}
	return wait.Until(ctx, func(ctx context.Context) error { // until a driver leads
		return c.Control(ctx, new(any), "namespace", "set", c.Namespace, "--sentinel-peers", strings.Join(peers, ","))
	})
}
