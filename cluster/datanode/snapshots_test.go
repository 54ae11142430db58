package datanode

import (
	"fmt"
	"net/http"
	"os/exec"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/multiraft/transport/rsynctest"
)

// With rsync, a new replica gets the partition's files from the daemon that serves the leader's
// data folder as in deployments/rsync. Nothing else can be read there.
func TestReplicaComesByRsync(t *testing.T) {
	t.Parallel()
	c := onSockets(t).startCluster(2, 1, 1, 0, func(o *Options) {
		o.Snapshots.RsyncModule = "zanredisdb"
		o.Snapshots.RsyncPort, _ = rsynctest.ServeAs(t, "../../deployments/rsync/rsyncd.conf", o.DataDir)
	})
	client := c.client()
	for i := range 100 {
		must(t, client.Set(t.Context(), fmt.Sprint("key:", i), i, 0).Err())
	}
	id := meta.PartitionID{Namespace: "default"}
	old, _ := c.raft(id)
	to := c.nodes[0]
	if to == old {
		to = c.nodes[1]
	}
	c.bring(id, to)
	if all := c.sums(id, old, to); all[0] != all[1] {
		t.Errorf("the replicas differ: %s", all)
	}
	if m := to.transport.Metrics(); m.SnapshotsReceived == 0 || m.SnapshotReceivedBytes != 0 {
		t.Errorf("%d snapshots came, with %d bytes over the raft transport: want some, and no bytes", m.SnapshotsReceived, m.SnapshotReceivedBytes)
	}
	url := fmt.Sprintf("rsync://127.0.0.1:%d/zanredisdb/", old.opts.Snapshots.RsyncPort)
	listed, err := exec.Command("rsync", "--recursive", url).Output()
	must(t, err)
	for line := range strings.Lines(string(listed)) {
		if name := strings.Fields(line)[4]; name != "." && name != "default-0" && !strings.HasPrefix(name, "default-0/out-") {
			t.Errorf("others can read %s", name)
		}
	}
}

// The limit can be changed while the node runs.
func TestSnapshotLimit(t *testing.T) {
	t.Parallel()
	testkit.Bubble(t, func(t *testing.T) {
		c := startTuned(t, 1, 1, 1, 0, func(o *Options) { o.Snapshots.KiBPerSecond = 51200 })
		n := c.nodes[0]
		for _, step := range []struct {
			limit  string
			status int
			want   string
		}{
			{"100", http.StatusOK, `"rsync_limit": 100`},
			{"63", http.StatusBadRequest, "want 64 to"},
			{"-1", http.StatusBadRequest, "want 64 to"},
			{"fast", http.StatusBadRequest, "want a number"},
			{"", http.StatusBadRequest, "want a number"},
			{"0", http.StatusOK, `"rsync_limit": 0`},
		} {
			before := get(t, n, "/rsynclimit")
			status, text := postJSON(t, n, "/rsynclimit?limit="+step.limit, nil)
			if status != step.status || !strings.Contains(text, step.want) {
				t.Errorf("limit=%s: %d %s, want %d %s", step.limit, status, text, step.status, step.want)
			}
			if after := get(t, n, "/rsynclimit"); (after == before) != (status != http.StatusOK) {
				t.Errorf("limit=%s: it was %s and is %s", step.limit, before, after)
			}
		}
	})
}
