package e2e

import (
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/processes"
)

// TestSyncAndDiffSince replicates a key that is older than the syncer, and a newer one. Then it
// overwrites both in the target, and diff --since must find only the later one.
//
//zankv:test main
func TestSyncAndDiffSince(t *testing.T) {
	t.Parallel()
	a := ownCluster(t, processes.Options{Nodes: 1, Partitions: 2, Replicas: 1, ClusterID: "dc-a"}).Nodes[0]
	b := ownCluster(t, processes.Options{Nodes: 1, Partitions: 3, Replicas: 1, ClusterID: "dc-b"}).Nodes[0]
	ctx, source, target := t.Context(), plain(t, a.Bound("default")), plain(t, b.Bound("default"))
	arrives := func(key string) {
		t.Helper()
		testkit.Eventually(t, key+" in the target", func() bool { return target.Get(ctx, key).Val() == "a" })
	}
	must(t, "SET", source.Set(ctx, "early", "a", 0).Err())
	background(t, built.CDC, "sync", "--source", a.GRPC(), "--target", b.GRPC())
	arrives("early")
	must(t, "SET", source.Set(ctx, "late", "a", 0).Err())
	arrives("late")
	diff := []string{"diff", "--a", a.GRPC(), "--b", b.GRPC()}
	succeeds(t, built.Repair, diff...)

	must(t, "SET", target.Set(ctx, "early", "b", 0).Err())
	since := time.Now().Format(time.RFC3339Nano)
	must(t, "SET", target.Set(ctx, "late", "b", 0).Err())
	for since, early := range map[string]bool{since: false, "1h": true} {
		out, errs, code := program(t, built.Repair, append(diff, "--since", since)...)
		if code != 1 || !strings.Contains(out, `"late"`) || strings.Contains(out, `"early"`) != early {
			t.Errorf("diff --since %s: exit code %d; want 1, late, and early: %t\n%s%s", since, code, early, out, errs)
		}
	}
}
