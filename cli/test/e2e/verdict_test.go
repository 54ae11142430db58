package e2e

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cluster/monitoring/health"
)

// oneVerdict checks that /health, ctl health and doctor agree on a finding that only the placement
// driver can make.
func oneVerdict(t *testing.T, c *processes.Cluster) {
	node, driver := c.Nodes[0], c.Drivers[0]
	commands := map[string][]string{
		c.Driver: {"ctl", "health", "--driver", driver.Address},
		c.CDC:    {"doctor", "--nodes", node.GRPC()},
	}
	agree := func(exit int, code health.Code) {
		t.Helper()
		processes.Await(t, "one verdict", func(ctx context.Context) error {
			var r health.Report
			err := processes.GetJSON(ctx, node.HTTP(), "/health", &r)
			if err != nil || r.Healthy() != (exit == 0) || !strings.Contains(fmt.Sprint(r.Findings), string(code)) {
				return fmt.Errorf("/health: %+v, %v", r, err)
			}
			for path, args := range commands {
				done, err := processes.Run(ctx, path, args...)
				if err != nil || done.Code != exit || !strings.Contains(done.Stdout, string(code)) {
					return fmt.Errorf("got %+v, %v; want exit code %d and %q", done, err, exit, code)
				}
			}
			return nil
		})
	}
	agree(0, "")
	must(t, "upgrade begin", post(t, driver.Address, "/cluster/upgrade/begin"))
	agree(1, health.MovesSuspended)
	must(t, "upgrade done", post(t, driver.Address, "/cluster/upgrade/done"))
}
