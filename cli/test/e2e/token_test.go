package e2e

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cluster/datanode/config"
)

// TestToolsShowTheOperatorsToken sends the token to a node over gRPC, and to a placement driver over HTTP.
func TestToolsShowTheOperatorsToken(t *testing.T) {
	t.Parallel()
	const token = "the-token-of-the-operator"
	dir := t.TempDir()
	right, wrong := filepath.Join(dir, "right"), filepath.Join(dir, "wrong")
	must(t, "token", os.WriteFile(right, []byte(token+"\n"), 0o600))
	must(t, "token", os.WriteFile(wrong, []byte("another-token-than-that\n"), 0o600))
	c := ownCluster(t, processes.Options{
		Nodes: 1, Partitions: 1, Replicas: 1, Configure: func(_ int, c *config.Config) { c.OperatorTokenFile = right },
	})
	node, driver := c.Nodes[0], "127.0.0.1:"+freePort(t)
	background(t, built.Driver, "--cluster-id", c.ClusterID, "--http-address", driver,
		"--cluster-leadership-addresses", node.Config.EtcdAddresses[0], "--operator-token-file", right)
	testkit.Await(t, "the placement driver", func() error {
		_, err := processes.Output(t.Context(), built.Driver, "ctl", "node", "list", "--driver", driver)
		return err
	})

	for _, line := range [][]string{
		{built.CDC, "changefeed", "create", "--nodes", node.GRPC(), "-c", "first",
			"--sink-uri", "file://" + dir + "/feed"},
		{built.CDC, "changefeed", "pause", "--nodes", node.GRPC(), "-c", "first"},
		{built.Driver, "ctl", "tls", "--driver", driver},
	} {
		for _, options := range [][]string{nil, {"--operator-token-file", wrong}} {
			_, said, code := program(t, line[0], slices.Concat(line[1:], options)...)
			if code == 0 || !strings.Contains(said, "token") {
				t.Errorf("%q with %q: exit code %d, %q; want a refusal", line, options, code, said)
			}
		}
		succeeds(t, line[0], append(line[1:], "--operator-token-file", right)...)
	}
	succeeds(t, "env", direct.TokenEnv+"="+token,
		built.CDC, "changefeed", "resume", "--nodes", node.GRPC(), "-c", "first")

	audit, err := os.ReadFile(filepath.Join(node.Config.DataDir, "audit.log"))
	must(t, "audit log", err)
	if text := string(audit); strings.Count(text, `"operator by token"`) != 3 || strings.Contains(text, token) {
		t.Errorf("want three changes by the token, and not the token itself:\n%s", text)
	}
}
