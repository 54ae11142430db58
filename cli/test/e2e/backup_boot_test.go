package e2e

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
)

// TestBackupAtBoot starts the backup before the nodes, as a timer does after a reboot. Its successor doesn't come.
//
//zankv:test system
func TestBackupAtBoot(t *testing.T) {
	t.Parallel()
	c := ownCluster(t, processes.Options{Nodes: 3, Partitions: 1, Replicas: 3, Namespace: "default"})
	for _, n := range c.Nodes {
		must(t, "stop", n.Stop(bounded(t)))
	}
	args := func(overdue string) []string {
		return []string{"-lookup", strings.Join(c.GRPCAddrs(), ","), "-data_dir", t.TempDir(), "-wait", "2m",
			"-overdue-after", overdue}
	}
	backup := processes.New("backup", filepath.Join(t.TempDir(), "log"), built.Backup, args("1s")...)
	t.Cleanup(backup.Kill)
	showLogs(t, backup.LogTail)
	must(t, "the wait", backup.StartUntil(bounded(t), "waiting up to 2m0s for the cluster"))
	for _, n := range c.Nodes {
		must(t, "start", n.Start())
	}
	must(t, "the backup", backup.Wait(bounded(t)))

	reports := func(overdue bool) {
		t.Helper()
		testkit.Await(t, fmt.Sprint("an overdue backup: ", overdue), func() error {
			page, err := processes.Get(t.Context(), c.Nodes[0].HTTP(), "/health")
			if err == nil && strings.Contains(string(page), "backup of namespace default last succeeded") != overdue {
				err = errors.New(string(page))
			}
			return err
		})
	}
	reports(true)
	succeeds(t, built.Backup, args("48h")...)
	reports(false)
}
