package released

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cluster/datanode/config"
)

// testRollback starts an earlier release on a log with summaries and side files, and then the current one again.
func testRollback(t *testing.T, last, current processes.Binaries) {
	const quiet, busy = "b", "a" // keys of partitions 0 and 1
	linked := current
	linked.Zankv = filepath.Join(t.TempDir(), "zankv")
	must(t, os.Symlink(current.Zankv, linked.Zankv))
	c, err := processes.Start(patient(t), processes.Options{
		Binaries: linked, Dir: t.TempDir(), ClusterID: "dc-a", Namespace: "default", Nodes: 1, Replicas: 1, Partitions: 2,
		Configure: func(_ int, c *config.Config) { c.WALMaxDiskBytes = 128 << 20 },
	})
	must(t, err)
	defer c.Kill()
	n := c.Nodes[0]
	client := redis.NewClient(&redis.Options{Addr: n.Bound("default"), ReadTimeout: testkit.Patience})
	defer client.Close()
	must(t, client.Incr(t.Context(), quiet).Err())
	for range 140 {
		must(t, client.Set(t.Context(), busy, strings.Repeat("x", 1<<20), 0).Err())
	}
	testkit.Eventually(t, "a side file in place of the first segment", func() bool {
		side, _ := filepath.Glob(filepath.Join(n.Config.DataDir, "wal", "*.side"))
		first, _ := filepath.Glob(filepath.Join(n.Config.DataDir, "wal", "*0001.wal"))
		return len(side) > 0 && len(first) == 0
	})
	for i, release := range []processes.Binaries{last, current} {
		n.Kill()
		must(t, os.Remove(linked.Zankv))
		must(t, os.Symlink(release.Zankv, linked.Zankv))
		must(t, n.Start())
		testkit.Await(t, "the node", func() error { return client.Get(t.Context(), quiet).Err() })
		must(t, client.Incr(t.Context(), quiet).Err())
		lines, err := processes.Output(patient(t), release.CDC, "tail", "--nodes", n.GRPC(), "--partition", "0", "--from", "earliest")
		if want := fmt.Sprintf(`"value":"%d"`, i+2); err != nil || !strings.Contains(lines, want) {
			t.Errorf("%s: tail: %v; want %s in\n%s", release.Zankv, err, want, lines)
		}
	}
}
