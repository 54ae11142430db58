package bench

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/test/processes"
)

// manyPartitions is the number of partitions in the section "many".
const manyPartitions = 1000

// manySection measures what idle partitions cost, and how soon they have leaders after a restart.
// Its cluster runs only while it is measured, because it would disturb the other sections.
func manySection(o *Options) Section {
	return Section{
		Name: "many", About: "3 nodes as processes of their own, 1000 partitions of 3 replicas, no clients",
		Measurements: []Measurement{{Name: "many", Turn: turnMany, Run: func(ctx context.Context) (Samples, error) { return many(ctx, o) }}},
		Rows: []Row{
			{What: "processor time of a node, % of a core", Of: "many.cpu.percent", AtMost: 10},
			{What: "memory of a node for each partition, MiB", Of: "many.memory.mib", AtMost: 1.5},
			{What: "all partitions have leaders after a restart, s", Of: "many.leaders.s", AtMost: 10},
		},
	}
}

func many(ctx context.Context, o *Options) (Samples, error) {
	c, err := o.startCluster(ctx, "many", processes.Options{
		Nodes: 3, Partitions: manyPartitions, Replicas: 3, NamespaceFlags: []string{"--wait", "5m"},
	})
	if err != nil {
		return nil, err
	}
	defer removeCluster(c)
	for _, n := range c.Nodes {
		if err := n.Stop(ctx); err != nil {
			return nil, err
		}
	}
	began := time.Now()
	for _, n := range c.Nodes {
		if err := n.Start(); err != nil {
			return nil, err
		}
	}
	if err := allLed(ctx, c); err != nil {
		return nil, err
	}
	leaders := time.Since(began).Seconds()
	cpu, mib, err := idleCost(ctx, c)
	return Samples{"many.cpu.percent": cpu, "many.memory.mib": mib / manyPartitions, "many.leaders.s": leaders}, err
}

// allLed waits until the nodes lead all partitions together.
func allLed(ctx context.Context, c *processes.Cluster) error {
	for {
		led := 0
		for _, n := range c.Nodes {
			var groups []struct{}
			if processes.GetJSON(ctx, n.HTTP(), "/raft/stats", &groups) == nil {
				led += len(groups)
			}
		}
		if led >= manyPartitions {
			return nil
		}
		if err := wait.For(ctx, 100*time.Millisecond); err != nil {
			return fmt.Errorf("%d of %d partitions have leaders: %w", led, manyPartitions, err)
		}
	}
}

// idleCost returns the processor time of a node in percent of a core, and its memory. Both are
// averages of all nodes, after some time to come to rest.
func idleCost(ctx context.Context, c *processes.Cluster) (percent, mib float64, err error) {
	const rest, watch = 20 * time.Second, 10 * time.Second
	if err := wait.For(ctx, rest); err != nil {
		return 0, 0, err
	}
	var pids []int
	for _, n := range c.Nodes {
		pids = append(pids, n.PID())
	}
	before, err := processorTime(pids...)
	if err != nil {
		return 0, 0, err
	}
	began := time.Now()
	if err := wait.For(ctx, watch); err != nil {
		return 0, 0, err
	}
	after, err := processorTime(pids...)
	percent = 100 * (after - before) / time.Since(began).Seconds() / float64(len(c.Nodes))
	for _, n := range c.Nodes {
		one, rerr := n.Memory()
		mib, err = mib+inMiB(one.Resident)/float64(len(c.Nodes)), errors.Join(err, rerr)
	}
	return percent, mib, err
}
