package e2e

import (
	"errors"
	"fmt"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
)

// TestBehindTheLog stops a node until the other nodes' logs no longer reach back to its position.
// When it returns, it must get a snapshot and become equal to the others.
func TestBehindTheLog(t *testing.T) {
	t.Parallel()
	c := ownCluster(t, processes.Options{Nodes: 3, Partitions: 1, Replicas: 3, Configure: tinyLog})
	down := c.Nodes[2]
	client := plain(t, c.Nodes[0].Bound("default"))
	for i := range 10 {
		must(t, "SET", client.Set(t.Context(), fmt.Sprintf("before:%d", i), "v", 0).Err())
	}
	down.Kill()
	testkit.Await(t, "a leader without it", func() error { return client.Set(t.Context(), "without", "v", 0).Err() })
	compact(t, c, client)
	must(t, "start", down.Start())
	testkit.Await(t, "it has what the others have", func() error {
		if err := c.Ready(bounded(t), down); err != nil {
			return err
		}
		if first, err := down.FirstIndex(t.Context(), "default-0"); first < 20 {
			return errors.Join(err, fmt.Errorf("its log begins at %d", first))
		}
		return plain(t, down.Bound("default")).Do(t.Context(), "stale.get", "without").Err()
	})
	equalChecksums(t, c, "default-0")
}
