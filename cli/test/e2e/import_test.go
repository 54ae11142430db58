package e2e

import (
	"fmt"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/conformance"
	"github.com/zankv/zankv/cli/test/processes"
)

// TestJobQueueMoves imports a queue while its programs run, and then points a worker to the namespace.
func TestJobQueueMoves(t *testing.T) {
	t.Parallel()
	from, to := conformance.StartRedis(t), startSite(t, "dc-a", t.TempDir(), false)
	queue := func(role, address string) *processes.Process {
		p := processes.New(role, filepath.Join(t.TempDir(), "log"), "env",
			"NODE_PATH="+filepath.Join(installedClients(t), "node", "node_modules"),
			"node", filepath.Join("testdata", "clients", "node", "queue.js"), role, address)
		must(t, role, p.Start())
		t.Cleanup(p.Kill)
		showLogs(t, p.LogTail)
		return p
	}
	producer, worker, source := queue("add", from), queue("work", from), plain(t, from)
	must(t, "CONFIG SET", source.ConfigSet(t.Context(), "repl-diskless-sync-delay", "0").Err())
	line := []string{"import", "--source", "redis://" + from, "--nodes", to.grpc, "--dir", t.TempDir()}
	background(t, built.CDC, line...)
	testkit.Eventually(t, "the namespace follows the queue", func() bool {
		return to.client.ZCard(t.Context(), "bull:{jobs}:completed").Val() > 50
	})
	succeeds(t, built.CDC, append(line, "--cutover", "--max-pause", "1m")...)
	must(t, "the producer", producer.AwaitOutput(bounded(t), "NOREPLICAS"))
	out, err := producer.Output()
	must(t, "the producer", err)
	producer.Kill()
	worker.Kill()
	if n := to.client.LLen(t.Context(), "bull:{jobs}:active").Val(); n == 0 {
		t.Fatal("no job was in flight")
	}

	queue("work", to.Addr(processes.NamespacePort, 0))
	testkit.Await(t, "all jobs", func() error {
		results := map[string]int{}
		for _, id := range to.client.ZRange(t.Context(), "bull:{jobs}:completed", 0, -1).Val() {
			results[to.client.HGet(t.Context(), "bull:{jobs}:"+id, "returnvalue").Val()]++
		}
		for _, added := range regexp.MustCompile(`added (\d+)\n`).FindAllStringSubmatch(out, -1) {
			if n := results[added[1]]; n != 1 {
				return fmt.Errorf("job %s was completed %d times", added[1], n)
			}
		}
		return nil
	})
}
