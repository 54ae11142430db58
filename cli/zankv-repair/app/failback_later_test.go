package app

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/test/pairtest"
	"github.com/zankv/zankv/cli/test/virtual"
	"github.com/zankv/zankv/cluster/peer/profile"
)

// dc-a's last write came before the failover, but its clock dates it after those of dc-b's clients.
func TestFailbackWithAClockAhead(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		a := pairtest.NewSide(t, "dc-a", 1, func(c *virtual.Cluster) { c.Clock = 15 * time.Second })
		w := &failedOver{&pairtest.Pair{A: a, B: pairtest.NewSide(t, "dc-b", 1)}, filepath.Join(t.TempDir(), "saved")}
		w.B.SetClosed(t, true)
		pairtest.Adopt(t, w.A, w.B)
		pairtest.Adopt(t, w.B, w.A)
		must(t, "failover --force --to "+w.B.GRPC+" --from-nodes 127.0.0.1:1 --state "+t.TempDir()+"/state")
		doAll(t, w.B, "set string b; rpush list b")
		doAll(t, w.A, "set string a; set list a")
		said, _ := w.failback(t, 3, "--standby")
		wantNamed(t, said, "contested", "list string")

		ended := make(chan result)
		go func() {
			ended <- command(t, "failback --standby --contested dc-b --dir "+w.dir+" --from "+w.B.GRPC+" --to "+w.A.GRPC)
		}()
		testkit.Eventually(t, "the keys are kept above the writes of dc-a", func() bool {
			r := command(t, "loss --nodes "+w.A.GRPC+" --survivor "+w.B.GRPC)
			return strings.Contains(r.stderr, "later writes cover 2")
		})
		w.link(t)
		if r := <-ended; r.code != 0 {
			t.Errorf("%+v", r)
		}
		w.wantInBoth(t, map[string]string{"get string": "b", "lrange list 0 -1": "[b]"})
	})
}

func TestFailbackAsksAboutUsersAndLibraries(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		w := failOver(t, "", "")
		carrier := profile.Carrier{From: w.A.Peer.Profile("default"), To: w.B.Peer.Profile("default"), Settings: true}
		if err := carrier.Round(pairtest.Context(t)); err != nil {
			t.Fatal(err)
		}
		loadLibrary(t, w.B, "orders", 2)
		loadLibrary(t, w.A, "orders", 1)
		do(t, w.A, "acl setuser late on >a allkeys")
		said, text := w.failback(t, 3, "")
		if wantNamed(t, said, "question", "--force --contested"); !strings.Contains(text, "late") {
			t.Error(text)
		}

		do(t, w.B, "acl setuser late on >b allkeys")
		said, text = w.failback(t, 3, "--contested dc-b")
		if wantNamed(t, said, "question", "--contested"); !strings.Contains(text, "FUNCTION LOAD") {
			t.Error(text)
		}

		loadLibrary(t, w.B, "orders", 3)
		w.link(t)
		w.failback(t, 0, "--standby")
		if err := runs(pairtest.Context(t), w.A, map[string]int{"orders": 3}); err != nil {
			t.Error(err)
		}
	})
}
