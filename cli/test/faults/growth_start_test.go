package faults

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cluster/placedriver"
)

func firstStates(c *Cluster) (dirs []string) {
	for _, n := range c.Nodes {
		found, err := filepath.Glob(filepath.Join(n.Dir(), "*", "*start"))
		c.Must(err)
		dirs = append(dirs, found...)
	}
	return dirs
}

func awaitFirstStates(c *Cluster, want int) {
	c.T.Helper()
	c.Await(fmt.Sprint(want, " first states"), func() error {
		if dirs := firstStates(c); len(dirs) != want {
			return fmt.Errorf("got %q", dirs)
		}
		return nil
	})
}

// awaitProgress waits until ok accepts the saved progress of so many partitions.
func awaitProgress(c *Cluster, within time.Duration, partitions uint32, ok func(changefeed.Progress) bool) {
	c.T.Helper()
	c.Within(within, "the changefeed's progress", func() error {
		return c.Nodes[0].Changefeeds(func(ctx context.Context, client *admin.Client) error {
			s, err := client.Get(ctx, "feed")
			for n := uint32(0); n < partitions && err == nil; n++ {
				if !ok(s.Progress[n]) {
					err = fmt.Errorf("partition %d: %+v", n, s.Progress[n])
				}
			}
			return err
		})
	})
}

// growUnread leaves four new partitions with writes, and a paused changefeed that has read none of them. They are
// idle for a time before the writes.
func growUnread(c *Cluster, idle time.Duration) (values []string) {
	startFeed(c)
	c.Sinks.RefuseSnapshots.Store(true)
	c.Driver.Grow(4)
	awaitGrown(c, 4)
	c.Must(c.Nodes[0].Changefeed("pause", "feed"))
	c.Sleep(idle)
	for _, key := range []string{"a", "b", "c", "d"} { // one in each partition
		c.Nodes[0].Must("SET", key, "1")
		values = append(values, key+"=1")
	}
	c.Nodes[0].Must("SAVE")
	c.Sleep(10 * time.Second)
	c.Sinks.RefuseSnapshots.Store(false)
	return values
}

// Each partition has one replica, so a move would lose its first state. An idle one has no log that delays the move.
func TestGrowthKeepsFirstStateThroughRestartAndBalancing(t *testing.T) {
	t.Parallel()
	balancing := func(o *placedriver.Options) { o.Balance = true }
	Run(t, Options{Nodes: 2, Replicas: 1, Rocks: true, Driver: balancing}, func(c *Cluster) {
		values, n := growUnread(c, 11*time.Minute), c.Leader(0)
		n.LosePower()
		n.Start()
		awaitGrown(c, 4)
		awaitFirstStates(c, 4)
		c.Must(n.Changefeed("resume", "feed"))
		awaitFirstStates(c, 0)
		c.Await("each write as a change, and a move", func() error {
			for _, value := range values {
				if c.Sinks.Changes(value) != 1 {
					return fmt.Errorf("%s is missing", value)
				}
			}
			if !slices.ContainsFunc([]int{0, 1, 2, 3}, func(p int) bool { return c.Leader(p) != n }) {
				return errors.New("no partition has moved")
			}
			return nil
		})
	})
}

func TestGrowthDeletesFirstStateOfRemovedChangefeed(t *testing.T) {
	t.Parallel()
	Run(t, Options{}, func(c *Cluster) {
		growUnread(c, 0)
		awaitFirstStates(c, 12)
		c.Must(c.Nodes[0].Changefeed("remove", "feed"))
		awaitFirstStates(c, 0)
	})
}

// A namespace that release 1.2.0 has grown has no first states either.
func TestGrowthWithoutFirstStateLeavesAGap(t *testing.T) {
	t.Parallel()
	Run(t, Options{Nodes: 1, Rocks: true}, func(c *Cluster) {
		growUnread(c, 0)
		c.Nodes[0].Kill()
		for _, dir := range firstStates(c) {
			c.Must(os.RemoveAll(dir))
		}
		c.Nodes[0].Start()
		awaitGrown(c, 4)
		c.Must(c.Nodes[0].Changefeed("resume", "feed"))
		awaitProgress(c, time.Minute, 4, func(p changefeed.Progress) bool {
			return p.Gap != nil && p.Position.Compare(p.Gap.After) > 0
		})
	})
}

func TestGrowthLeavesNoLagInIdlePartitions(t *testing.T) {
	t.Parallel()
	Run(t, Options{Nodes: 1}, func(c *Cluster) {
		startFeed(c)
		c.Driver.Grow(4)
		awaitGrown(c, 4)
		start := c.Etcd.Store().View().Namespaces[Namespace].LastGrowth().Start
		awaitProgress(c, 10*time.Second, 4, func(p changefeed.Progress) bool {
			if p.Figures.LagEntries > 10 {
				c.T.Errorf("a lag of %d entries", p.Figures.LagEntries)
			}
			return p.Position.Compare(start) >= 0 && p.Figures.LagEntries == 0
		})
	})
}
