package bench

import (
	"context"
	"slices"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/test/processes"
)

// followerSection measures what a read at a node that doesn't lead costs the leader's node. A node with a
// replica asks the leader and answers itself; one without forwards the read.
func followerSection(o *Options) Section {
	return Section{
		Name: "follower", About: "4 nodes as processes of their own, one partition of 3 replicas, 50 clients at one that doesn't lead",
		Measurements: []Measurement{{Name: "follower", Turn: turnFollower, Run: func(ctx context.Context) (Samples, error) { return follower(ctx, o) }}},
		Rows: []Row{
			{What: "GET at a follower / forwarded, 50 clients, /s", Of: "follower.get.rps", Over: "follower.forwarded.get.rps"},
			{What: "processor time of the leader's node for each, µs", Of: "follower.leader.us", Over: "follower.forwarded.leader.us", AtMost: 0.1},
			{What: "processor time of the clients' node for each, µs", Of: "follower.own.us", Over: "follower.forwarded.own.us"},
		},
	}
}

func follower(ctx context.Context, o *Options) (Samples, error) {
	c, err := o.startCluster(ctx, "follower", processes.Options{Nodes: 4, Partitions: 1, Replicas: 3})
	if err != nil {
		return nil, err
	}
	defer removeCluster(c)
	at, err := c.Leader(ctx, 0)
	if err != nil {
		return nil, err
	}
	replicas, err := replicaPorts(ctx, c.Nodes[at])
	if err != nil {
		return nil, err
	}
	all, others := Samples{}, map[string]*processes.Node{}
	for i, n := range c.Nodes {
		switch {
		case !slices.Contains(replicas, n.Config.ClusterPorts[localNamespace]):
			others["follower.forwarded"] = n
		case i != at:
			others["follower"] = n
		}
	}
	for name, other := range others {
		if err := readsAt(ctx, o, name, c.Nodes[at], other, all); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// replicaPorts returns the cluster ports of the nodes that have a replica.
func replicaPorts(ctx context.Context, of *processes.Node) (ports []int, err error) {
	client := redis.NewClient(&redis.Options{Addr: of.Bound(localNamespace)})
	defer func() { _ = client.Close() }()
	shards, err := client.ClusterShards(ctx).Result()
	for _, shard := range shards {
		for _, n := range shard.Nodes {
			ports = append(ports, int(n.Port))
		}
	}
	return ports, err
}

// readsAt adds the samples of GETs at another node than the leader.
func readsAt(ctx context.Context, o *Options, name string, leader, other *processes.Node, all Samples) error {
	port := other.Config.NamespacePorts[localNamespace]
	route := &redisRoute{o: o, name: name, rate: map[load]float64{}, targets: plainTarget(func() int { return port }), alive: other.Alive}
	if _, _, err := route.run(ctx, load{"SET", 50, 16}, 20_000); err != nil {
		return err
	}
	gets := load{"GET", 50, 1}
	n, err := route.requests(ctx, gets, o.Each)
	if err != nil {
		return err
	}
	idle, err := costOf(leader, other, func() error { return wait.For(ctx, o.Each) })
	if err != nil {
		return err
	}
	var rps float64
	busy, err := costOf(leader, other, func() (err error) {
		rps, _, err = route.run(ctx, gets, n)
		return err
	})
	// what the nodes do without clients doesn't count
	each := func(i int) float64 { return 1e6 * (busy[i]/float64(n) - idle[i]/o.Each.Seconds()/rps) }
	all[name+".get.rps"], all[name+".leader.us"], all[name+".own.us"] = rps, each(0), each(1)
	return err
}

// costOf returns the seconds of processor time that two nodes use while do runs.
func costOf(a, b *processes.Node, do func() error) (cost [2]float64, err error) {
	for i, n := range []*processes.Node{a, b} {
		if cost[i], err = processorTime(n.PID()); err != nil {
			return cost, err
		}
	}
	if err := do(); err != nil {
		return cost, err
	}
	for i, n := range []*processes.Node{a, b} {
		now, err := processorTime(n.PID())
		if err != nil {
			return cost, err
		}
		cost[i] = now - cost[i]
	}
	return cost, nil
}
