package robustness

import (
	"context"
	"fmt"
	"strconv"
	"sync"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/wait"
)

// Markers are keys, one in each partition, with a new value. A reader that has seen a partition's
// marker has all earlier changes of that partition.
type Markers struct {
	Keys  []string // by partition
	Value string
}

// marks numbers the marker values. Concurrent calls of Mark write one after the other, so that the
// values of a marker only grow.
var marks struct {
	sync.Mutex
	last int64
}

// slots is the number of hash slots in Redis Cluster.
const slots = 16384

// MarkerKeys finds a marker key for each partition of a namespace. The client must be bound to the
// namespace.
func MarkerKeys(ctx context.Context, bound *redis.Client, partitions int) ([]string, error) {
	keys := make([]string, partitions)
	for i, left := 0, partitions; left > 0; i++ {
		if i == 1000*partitions {
			return nil, fmt.Errorf("robustness: %d keys lie in %d of %d partitions", i, partitions-left, partitions)
		}
		key := markerPrefix + strconv.Itoa(i)
		slot, err := bound.ClusterKeySlot(ctx, key).Result()
		if err != nil {
			return nil, fmt.Errorf("robustness: CLUSTER KEYSLOT %s: %w", key, err)
		}
		if p := int(slot) * partitions / slots; keys[p] == "" {
			keys[p] = key
			left--
		}
	}
	return keys, nil
}

// Mark writes the markers. It repeats a write that fails, as during an election.
func Mark(ctx context.Context, bound *redis.Client, keys []string) (Markers, error) {
	ctx, cancel := context.WithTimeout(ctx, testkit.Patience)
	defer cancel()
	marks.Lock()
	defer marks.Unlock()
	marks.last++
	m := Markers{Keys: keys, Value: strconv.FormatInt(marks.last, 10)}
	for _, key := range keys {
		set := func(ctx context.Context) error { return bound.Set(ctx, key, m.Value, 0).Err() }
		if err := wait.Until(ctx, set); err != nil {
			return m, fmt.Errorf("robustness: SET %s: %w", key, err)
		}
	}
	return m, nil
}
