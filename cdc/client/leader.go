package client

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/base/canvass"
	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/client/problem"
	"github.com/zankv/zankv/cdc/client/replaypb"
)

// recent is the age up to which Recent returns a topology again.
const recent = 50 * time.Millisecond

// namespace is the client's knowledge of a namespace. Client.mu guards all but asking.
type namespace struct {
	asking   chan struct{} // full while Recent asks; unlike a mutex, a context can end the wait for it
	topology *replaypb.TopologyResponse
	answered time.Time
	leaders  map[uint32]string
}

func (c *Client) namespaceLocked(name string) *namespace {
	ns := c.mu.namespaces[name]
	if ns == nil {
		ns = &namespace{asking: make(chan struct{}, 1), leaders: map[uint32]string{}}
		c.mu.namespaces[name] = ns
	}
	return ns
}

// Topology asks for the cluster's nodes and a namespace's partitions. For namespace "" it
// returns the nodes and the names of the namespaces. The caller must not change the result.
//
// A node says that the namespace is unknown only if it has the cluster's metadata. So Unanswered
// then has that error alone, and silent nodes don't hide it.
func (c *Client) Topology(ctx context.Context, namespace string) (*replaypb.TopologyResponse, error) {
	ask := func(ctx context.Context, n Node) (*replaypb.TopologyResponse, error) {
		return c.askTopology(ctx, n, namespace)
	}
	answers, err := canvass.Ask(ctx, &c.list, question(c, ask))
	failed, _ := errors.AsType[Unanswered](err)
	for _, e := range failed {
		if p, ok := problem.Of(e.Err); ok && p.Kind == problem.Unknown {
			return nil, Unanswered{e}
		}
	}
	if err != nil {
		return nil, err
	}
	top := answers[0].Value
	for _, other := range answers[1:] {
		takeLeaders(top, other.Value)
	}
	c.list.Pin.Learn(top.Cluster)
	c.mu.Lock()
	defer c.mu.Unlock()
	ns := c.namespaceLocked(namespace)
	c.mu.nodes, ns.topology, ns.answered = top.Nodes, top, time.Now()
	clear(ns.leaders)
	for _, p := range top.Partitions {
		ns.leaders[p.Number] = p.Leader
	}
	return top, nil
}

// askTopology asks one node. It checks the cluster, because a node of release 1.3.0 doesn't.
func (c *Client) askTopology(ctx context.Context, n Node, namespace string) (*replaypb.TopologyResponse, error) {
	top, err := replaypb.NewReplayClient(n.Conn).Topology(ctx, &replaypb.TopologyRequest{Namespace: namespace})
	if err = cmp.Or(err, direct.CheckCluster(top.GetCluster(), c.list.Pin.Cluster())); err != nil {
		return nil, err
	}
	if slices.ContainsFunc(top.Partitions, func(p *replaypb.Partition) bool { return p.Leader == "" }) {
		return top, canvass.ErrIncomplete
	}
	return top, nil
}

// takeLeaders completes a topology with another node's. Of two leaders, that of the higher term counts.
func takeLeaders(top, other *replaypb.TopologyResponse) {
	if len(other.Partitions) != len(top.Partitions) { // one of them hasn't seen a growth
		return
	}
	for i, p := range other.Partitions {
		if own := top.Partitions[i]; p.Leader != "" && (own.Leader == "" || p.Term > own.Term) {
			top.Partitions[i] = p
		}
	}
}

// Recent is Topology for many goroutines that need it at once. One of them asks, and the others get
// its answer, which may be 50 ms older than their calls.
func (c *Client) Recent(ctx context.Context, namespace string) (*replaypb.TopologyResponse, error) {
	oldest := time.Now().Add(-recent)
	c.mu.Lock()
	ns := c.namespaceLocked(namespace)
	c.mu.Unlock()
	select {
	case ns.asking <- struct{}{}:
		defer func() { <-ns.asking }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	c.mu.Lock()
	top, answered := ns.topology, ns.answered
	c.mu.Unlock()
	if answered.After(oldest) {
		return top, nil
	}
	return c.Topology(ctx, namespace)
}

// Call describes a call to a partition's leader.
type Call struct {
	Namespace string
	Partition uint32
	// Within bounds each attempt; 0 means no limit.
	Within time.Duration
}

// AtLeader calls a partition's leader, and repeats the call as Retry does.
func (c *Client) AtLeader(ctx context.Context, call Call, do func(context.Context, Node) error) error {
	return c.Retry(ctx, nil, func() error { return c.TryLeader(ctx, call, do) })
}

// TryLeader makes one attempt of AtLeader, for a caller that schedules its retries itself.
func (c *Client) TryLeader(ctx context.Context, call Call, do func(context.Context, Node) error) error {
	asked, err := c.findLeader(ctx, call.Namespace, call.Partition)
	if err != nil {
		return err
	}
	ctx, speaker := direct.WithSpeaker(ctx)
	if err = c.At(ctx, asked, call.Within, do); err == nil {
		if speaker.Doubt != "" { // any replica answers some calls, so a deposed leader would never refuse them
			c.replaceLeader(call.Namespace, call.Partition, asked, "")
		}
		return nil
	}
	// Any other refusal shows that the node still leads.
	if r, refused := refusalOf(err); !refused || r.elsewhere {
		if r.leader == asked {
			r.leader = ""
		}
		c.replaceLeader(call.Namespace, call.Partition, asked, r.leader)
		c.o.Logger.Debug("client: a partition's leader is elsewhere",
			"namespace", call.Namespace, "partition", call.Partition, "asked", asked, "leader", r.leader)
	}
	return err
}

// Leader returns the address of a partition's last known leader, or "". It asks nobody.
func (c *Client) Leader(namespace string, partition uint32) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.namespaceLocked(namespace).leaders[partition]
}

// replaceLeader changes a partition's leader, unless another call has learned of a newer one than old.
func (c *Client) replaceLeader(namespace string, partition uint32, old, leader string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if ns := c.namespaceLocked(namespace); ns.leaders[partition] == old {
		ns.leaders[partition] = leader
	}
}

// findLeader returns a partition's last known leader, or asks for it.
func (c *Client) findLeader(ctx context.Context, namespace string, partition uint32) (leader string, err error) {
	if leader = c.Leader(namespace, partition); leader != "" {
		return leader, nil
	}
	if c.o.Locate != nil {
		leader, err = Ask(ctx, c, func(ctx context.Context, n Node) (string, error) {
			return c.o.Locate(ctx, n, namespace, partition)
		})
		if err == nil {
			c.replaceLeader(namespace, partition, "", leader)
		}
		return leader, err
	}
	top, err := c.Recent(ctx, namespace)
	if err != nil {
		return "", err
	}
	if int64(partition) >= int64(len(top.Partitions)) {
		return "", &NoPartition{top.Cluster, namespace, partition, len(top.Partitions)}
	}
	if leader = cmp.Or(c.Leader(namespace, partition), top.Partitions[partition].Leader); leader == "" {
		return "", ErrNoLeader
	}
	return leader, nil
}
