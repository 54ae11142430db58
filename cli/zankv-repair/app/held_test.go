package app

import (
	"regexp"
	"testing"

	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cli/internal/repair/status"
	"github.com/zankv/zankv/cli/test/pairtest"
)

// A switchover leaves no link that stands still. If somebody pauses one, doctor prints the command that
// resumes it, in both clusters.
func TestSwitchoverHoldsNothingBack(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		w := pairtest.New(t)
		pairtest.Carry(t, w.A, w.B)
		must(t, "switchover --no-reverse --from "+w.A.GRPC+" --to "+w.B.GRPC+" --state "+t.TempDir()+"/state")
		runs := func() {
			t.Helper()
			if s := standing(t, w); way(t, &s, "dc-a").State == status.WayPaused {
				t.Fatalf("%+v", s)
			}
		}
		if places, err := w.A.Peer.Places(pairtest.Context(t), "default"); err != nil || len(places[0].Senders) > 0 {
			t.Fatalf("dc-a waits for a link that doesn't exist: %v, %v", places, err)
		}
		pairtest.Carry(t, w.B, w.A)
		awaitStatus(t, "--clusters "+w.A.GRPC+","+w.B.GRPC, 0, inStep(2))
		runs()
		service, err := admin.Dial([]string{w.A.GRPC})
		if err != nil {
			t.Fatal(err)
		}
		defer service.Close()
		resume := regexp.MustCompile(`zankv-cdc changefeed resume --nodes \S+ -c [\w-]+`)
		for _, s := range []*pairtest.Side{w.A, w.B} {
			if _, err := service.Pause(pairtest.Context(t), "sync-default-to-dc-b"); err != nil {
				t.Fatal(err)
			}
			_, late := examine(t, s)
			for _, f := range late.Findings {
				if line := resume.FindString(f.Action); f.Code == "expired-keys-held" && line != "" {
					runPrinted(t, w, line)
				}
			}
			runs()
		}
	})
}
