package datanode

import (
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/conformance"
)

// TestScanPatternsLikeRedis compares scans with random patterns: in one partition, and in several of another database.
//
//zankv:test system
func TestScanPatternsLikeRedis(t *testing.T) {
	t.Parallel()
	// Redis runs outside the bubble. The bubble's clock stands still while the test waits for its answer.
	addr := conformance.StartRedis(t)
	for seed := range testkit.Seeds(t, 1) {
		for partitions, database := range map[int]string{1: "0", 7: "3"} {
			testkit.Bubble(t, func(t *testing.T) {
				c := startCluster(t, 2, partitions, 1, 0)
				conn, err := c.dial(t.Context(), c.nodes[0].bound)
				must(t, err)
				ours := conformance.Over(t, conn, "select "+database)
				conformance.RunPatterns(t, ours, conformance.Dial(t, addr), partitions == 1, seed)
			})
		}
	}
}
