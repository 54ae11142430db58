package bench

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cluster/store"
)

// plainTarget sends all keys to one server.
func plainTarget(port func() int) func(context.Context) ([]target, error) {
	return func(context.Context) ([]target, error) {
		return []target{{port: port(), key: "key:__rand_int__"}}, nil
	}
}

// leaderTargets returns a target for each partition of a namespace: the cluster port of its leader,
// with keys of that partition. The partition of a slot is slot·partitions/16384. It doesn't use
// redis-benchmark's cluster mode, because that sends all requests for a node to a single slot, and
// thus to one partition.
func leaderTargets(addr func() string, partitions int) func(context.Context) ([]target, error) {
	return func(ctx context.Context) ([]target, error) {
		targets, slots := make([]target, partitions), make([]int, partitions)
		for p := range targets {
			tag, slot := tagOf(p, partitions)
			targets[p].key, slots[p] = "key:{"+tag+"}:__rand_int__", slot
		}
		ctx, cancel := context.WithTimeout(ctx, electionWait)
		defer cancel()
		err := wait.Until(ctx, func(ctx context.Context) error {
			ports, err := processes.LeaderPorts(ctx, addr(), slots...)
			for p, port := range ports {
				targets[p].port = port
			}
			return err
		})
		if err != nil {
			return nil, fmt.Errorf("leaders, from %s: %w", addr(), err)
		}
		return targets, nil
	}
}

// electionWait is how long a partition may have no leader.
const electionWait = 2 * time.Minute

// clusterSlots is the number of slots in Redis Cluster.
const clusterSlots = 16384

// tagOf returns a hash tag that belongs to a partition, and its slot.
func tagOf(partition, partitions int) (tag string, slot int) {
	for i := 0; ; i++ {
		tag = strconv.Itoa(i)
		slot = int(store.Slot([]byte(tag)))
		if slot*partitions/clusterSlots == partition {
			return tag, slot
		}
	}
}
