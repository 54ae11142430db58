//go:build emulated

package e2e

import (
	"debug/elf"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/conformance"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cluster/datanode/config"
)

// TestMixedArchitectures has two nodes of x86-64, and one from the archive for arm64 that .ci/arm64 has
// unpacked. Each kind of node leads while the other kind catches up from its snapshot.
func TestMixedArchitectures(t *testing.T) {
	arm := filepath.Join(os.Getenv("ZANKV_TEST_DIST"), "bin", "zankv")
	program, err := elf.Open(arm)
	must(t, "the archive's program", err)
	defer program.Close()
	if program.Machine != elf.EM_AARCH64 {
		t.Fatalf("%s is for %v", arm, program.Machine)
	}
	for _, turn := range []struct {
		name           string
		leader, behind int
	}{{"x86-64 sends", 1, 0}, {"arm64 sends", 0, 1}} {
		t.Run(turn.name, func(t *testing.T) {
			c := ownCluster(t, processes.Options{
				Nodes: 3, Partitions: 1, Replicas: 3,
				Configure: func(node int, c *config.Config) {
					tinyLog(node, c)
					c.LeaderReturnSeconds = new(int64) // the test chooses the leaders
				},
				Wrap: func(node int) []string {
					if node == 0 {
						return []string{"sh", "-c", `shift; exec "$0" "$@"`, arm}
					}
					return nil
				},
			})
			catchUpAndLead(t, c, c.Nodes[turn.leader], c.Nodes[turn.behind])
		})
	}
}

// catchUpAndLead has a node get the leader's snapshot, take over, and replicate random commands.
func catchUpAndLead(t *testing.T, c *processes.Cluster, leader, behind *processes.Node) {
	makeLeader(t, c, leader)
	behind.Kill()
	client := plain(t, leader.Bound("default"))
	for _, command := range [][]any{
		{"SET", "t:\xff", "\x80"}, {"HSET", "t:hash", "\xff", "a", "\x01", "b"}, {"RPUSH", "t:list", "a", "\xfe"},
		{"ZADD", "t:scores", "-inf", "a", "-0.1", "b", "1e300", "c"}, {"GEOADD", "t:places", 13.4, 52.5, "berlin"},
		{"XADD", "t:stream", "*", "f", "v"}, {"PFADD", "t:counter", "a", "b"}, {"JSON.SET", "t:json", "$", `[0.1]`},
	} {
		must(t, fmt.Sprint(command), client.Do(t.Context(), command...).Err())
	}
	compact(t, c, client)
	makeLeader(t, c, leader)
	must(t, "start", behind.Start())
	testkit.Await(t, "the snapshot", func() error {
		if first, err := behind.FirstIndex(t.Context(), "default-0"); first < 20 {
			return errors.Join(err, fmt.Errorf("its log begins at %d", first))
		}
		return nil
	})
	equalChecksums(t, c, "default-0")

	makeLeader(t, c, behind)
	ours, oracle := conformance.Dial(t, behind.Bound("default")), conformance.Dial(t, conformance.StartRedis(t))
	conformance.RunStreams(t, ours, oracle, testkit.Seed(t))
	equalChecksums(t, c, "default-0")
	must(t, "the logs", c.Alarms())
}
