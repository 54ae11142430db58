package transport

import (
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// TestSnapshotRate checks that either side's limit holds back a transfer that would take hours,
// and that lifting it lets the transfer finish.
func TestSnapshotRate(t *testing.T) {
	const perSecond = 512 << 10 // the transfer would take a minute
	for limited, name := range map[NodeID]string{1: "sender", 2: "receiver"} {
		t.Run(name, func(t *testing.T) {
			n, parent := newTestNet(), t.TempDir()
			slow := func(o *Options, _ *testNode) {
				if o.Self == limited {
					o.SnapshotRate = perSecond
				}
			}
			b := startNode(t, n, 2, func(o *Options, node *testNode) { slow(o, node); receiving(parent)(o, node) })
			a := startNode(t, n, 1, slow)
			began, ended := time.Now(), make(chan error, 1)
			go func() { ended <- a.SendSnapshot(t.Context(), 2, testHeader, writeFiles(t, 32<<20)) }()
			const some = burst + perSecond/2 // a burst may come at once
			testkit.Eventually(t, "bytes over the burst", func() bool { return b.Metrics().SnapshotReceivedBytes >= some || len(ended) > 0 })
			if len(ended) > 0 {
				t.Fatalf("ended under the limit: %v", <-ended)
			}
			if took := time.Since(began); took < 400*time.Millisecond {
				t.Errorf("%d bytes over the burst took %s, want half a second", perSecond/2, took)
			}
			for _, node := range []*testNode{a, b} {
				node.SetSnapshotRate(0)
				if got := node.SnapshotRate(); got != 0 {
					t.Errorf("the limit is %d, want none", got)
				}
			}
			if err := await(t, ended, "end without a limit"); err != nil {
				t.Error(err)
			}
		})
	}
}
