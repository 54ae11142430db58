package app

import (
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/test/pairtest"
)

// loss --replay sends the streams that the survivor lacks, as an outbox has them, and names the others.
func TestReplayStreams(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		w := pairtest.New(t)
		stop := pairtest.Carry(t, w.A, w.B)
		do(t, w.A, "xadd shared 1-1 f old")
		do(t, w.A, "xadd recreated 1-1 f old")
		pairtest.AllArrives(t, w.A, w.B)
		stop()
		for _, words := range []string{
			"hset orders:{ada}:1 cents 1200", "xadd outbox:{ada}:1 * cents 1200", "expire outbox:{ada}:1 86400",
			"xadd jobs 1-1 f a", "xadd jobs 2-1 f b", "xadd jobs 3-1 f c", "xdel jobs 1-1", "xgroup create jobs g 0",
			"xreadgroup group g anna count 1 streams jobs >", "xgroup create idle g $ mkstream",
			"del recreated", "xadd recreated 1-1 f new",
		} {
			do(t, w.A, words)
		}
		w.B.SetClosed(t, false)
		replay := "loss --replay --no-confirm --cluster " + w.A.GRPC + " --survivor " + w.B.GRPC
		for _, sent := range []string{"5 keys", "0 keys"} {
			if r := command(t, replay); r.code != 0 || !strings.Contains(r.stdout, "sent the writes of "+sent) {
				t.Fatalf("%+v", r)
			}
		}
		for _, key := range []string{"outbox:{ada}:1", "jobs", "idle", "recreated"} {
			for _, read := range []string{"dump ", "pexpiretime "} {
				if got, want := do(t, w.B, read+key), do(t, w.A, read+key); got != want {
					t.Errorf("%s%s: got %q, want %q", read, key, got, want)
				}
			}
		}

		for _, words := range []string{"xadd shared 2-1 f new", "xadd gone 1-1 f v", "del gone", "xadd both 1-1 f a"} {
			do(t, w.A, words)
		}
		if err := wait.For(t.Context(), time.Second); err != nil {
			t.Fatal(err)
		}
		do(t, w.B, "xadd both 1-1 f b")
		r := command(t, replay)
		for _, want := range []string{
			`"shared": it is a stream that the survivor has too`,
			`"gone": it is a stream that has expired or was removed`,
			`"both": dc-b has a later write`,
		} {
			if r.code != 1 || !strings.Contains(r.stdout, want) {
				t.Errorf("want %s: %+v", want, r)
			}
		}
		if got := do(t, w.B, "xlen shared") + do(t, w.B, "xrange both - +"); got != "1[[1-1 [f b]]]" {
			t.Error(got)
		}
	})
}
