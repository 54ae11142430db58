package robustness

import (
	"context"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cluster/datanode/config"
)

const (
	// feedBudget is the memory in bytes that a node's feed writers may hold. aboveBudget is the
	// additional memory that their node may need.
	feedBudget, aboveBudget = 8 << 20, 64 << 20
	// bulkWrites times bulkValue is the number of bytes written while the broker accepts next to
	// nothing: a multiple of the budget.
	bulkWrites, bulkValue, bulkKeys = 2500, 64 << 10, 100
	bulkAtOnce                      = 40
)

// TestSlowBrokerBoundsMemory checks that a feed's memory stays within its budget however slow the
// broker is. It first measures what the node needs for the same writes with a quick broker. The
// binaries have no race detector, which would need memory of its own. Meanwhile the log must keep
// the feed's position, and in the end the topic must have each event once.
func TestSlowBrokerBoundsMemory(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), inAll)
	defer cancel()
	f := startFeed(t, ctx, artifacts(t), plain, processes.Options{Nodes: 1, Partitions: 1, Replicas: 1, Configure: func(_ int, c *config.Config) {
		c.ChangefeedMemoryBytes = feedBudget
		c.WALConsumerBytes = 4 * bulkWrites * bulkValue
	}})
	var quick int64
	for range 2 { // the store's own caches fill in the first round
		quick, _ = f.memoryOfBulk(t, ctx, 0)
		if _, err := f.ComesOn(ctx, f.Cluster.Nodes[0]); err != nil {
			t.Fatal(err)
		}
	}
	f.Broker.Proxy.Limit(slowRate)
	slow, figures := f.memoryOfBulk(t, ctx, bulkWrites*bulkValue/2)
	f.Broker.Proxy.Limit(0)
	t.Logf("%d MiB with a quick broker, %d MiB with a slow one; behind by %d MiB, %d KiB buffered", quick>>20, slow>>20, figures.LagBytes>>20, figures.Buffered>>10)
	if most := quick + feedBudget + aboveBudget; slow > most {
		t.Errorf("a node takes %d MiB with a slow broker, want at most %d MiB", slow>>20, most>>20)
	}
	if figures.Buffered > feedBudget {
		t.Errorf("%d bytes are buffered, want at most %d", figures.Buffered, feedBudget)
	}
	f.checkTopic(t, ctx)
}

// memoryOfBulk writes much more than the budget and waits until the feed reports that it is at
// least that many bytes behind. It returns the node's peak memory during this time.
func (f *FeedFaults) memoryOfBulk(t *testing.T, ctx context.Context, behind uint64) (int64, changefeed.Figures) {
	t.Helper()
	var figures changefeed.Figures
	most, err := f.Cluster.Nodes[0].MemoryDuring(func() (err error) {
		if err = f.bulk(ctx); err == nil {
			figures, err = f.behind(ctx, behind)
		}
		return err
	})
	if err != nil || most.Resident == 0 {
		t.Fatalf("%v; memory: %+v", err, most)
	}
	return most.Resident, figures
}

// behind returns when the feed reports a lag of at least that many bytes.
func (f *FeedFaults) behind(ctx context.Context, bytes uint64) (figures changefeed.Figures, err error) {
	ctx, cancel := context.WithTimeout(ctx, testkit.Patience)
	defer cancel()
	return figures, wait.Until(ctx, processes.Sparingly(func(ctx context.Context) error {
		feed, err := f.operator(nil).Query(ctx, feedID)
		if err != nil {
			return err
		}
		if figures = feed.Partitions[0].Figures; figures.LagBytes < bytes {
			return fmt.Errorf("robustness: it is %d bytes behind, want %d", figures.LagBytes, bytes)
		}
		return nil
	}))
}

// bulk writes values that compress badly.
func (f *FeedFaults) bulk(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, testkit.Patience)
	defer cancel()
	c := patientClient(f.Cluster.Nodes[0], f.Cluster.Namespace)
	defer c.Close()
	noise, raw := rand.NewChaCha8([32]byte{}), make([]byte, bulkValue/2)
	for from := 0; from < bulkWrites; from += bulkAtOnce {
		_, err := c.Pipelined(ctx, func(p redis.Pipeliner) error {
			for i := range bulkAtOnce {
				_, _ = noise.Read(raw) // never fails
				p.Set(ctx, fmt.Sprintf("bulk:%d", (from+i)%bulkKeys), hex.EncodeToString(raw), 0)
			}
			return nil
		})
		if err != nil {
			return fmt.Errorf("robustness: SET of %d bytes: %w", bulkValue, err)
		}
	}
	return nil
}
