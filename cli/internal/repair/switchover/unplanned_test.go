package switchover_test

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/report"
	"github.com/zankv/zankv/cli/internal/repair/switchover"
	"github.com/zankv/zankv/cli/test/pairtest"
)

// failover returns the options for an unplanned switch from the first cluster to the second.
func (w *world) failover(t *testing.T, say func(switchover.Line)) switchover.Options {
	from := client.Dial([]string{w.A.GRPC})
	t.Cleanup(func() { from.Close() })
	return switchover.Options{From: from, To: w.B.Peer, File: filepath.Join(w.dir, "failover.json"), Say: func(l switchover.Line) {
		t.Logf("%s %s %s (%d ms)", l.Step, l.State, l.Message, l.TookMS)
		if say != nil {
			say(l)
		}
	}}
}

// An unplanned switch is refused while the first cluster lives: while its nodes answer, or while
// changes arrive from it.
func TestNotDead(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		w := newWorld(t)
		pairtest.Carry(t, w.A, w.B)
		pairtest.MustSet(t, w.A, "k", "1")
		pairtest.Arrives(t, w.B, "k", "1")
		err := switchover.Failover(pairtest.Context(t), w.failover(t, nil))
		refusal(t, err, "cluster dc-a answers")
		ctx, stop := context.WithCancel(pairtest.Context(t))
		counts := make(chan int, 1)
		go load(ctx, w.A, "load", func(ctx context.Context) { _ = wait.For(ctx, calmly) }, counts)
		o := w.failover(t, nil)
		o.From = client.Dial([]string{"127.0.0.1:1"})
		defer o.From.Close()
		err = switchover.Failover(pairtest.Context(t), o)
		stop()
		<-counts
		refusal(t, err, "dc-a still sends")
		if !pairtest.ClosedTo(t, w.B) {
			t.Error("it was opened")
		}
		o.FromID = "dc-c"
		if err := switchover.Failover(pairtest.Context(t), o); failure.Of(err).Code != failure.NotFound {
			t.Errorf("of a cluster that nobody knows: %v", err)
		}
		o = w.failover(t, nil)
		o.To, o.From = w.A.Peer, nil
		if err := switchover.Failover(pairtest.Context(t), o); failure.Of(err).Code != failure.NotFound {
			t.Errorf("to a cluster that never got anything: %v", err)
		}
	})
}

// After an unplanned switch, all replicated writes are there. The report is written before clients
// can write, and a killed run continues.
func TestFailover(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		w := newWorld(t)
		stop := pairtest.Carry(t, w.A, w.B)
		pairtest.MustSet(t, w.A, "k", "1")
		pairtest.Arrives(t, w.B, "k", "1")
		stop()
		pairtest.MustSet(t, w.A, "lost", "1") // no syncer carries this write
		ends, err := w.A.Peer.Places(pairtest.Context(t), "default")
		if err != nil {
			t.Fatal(err)
		}
		w.A.Stop()

		dry := w.failover(t, nil)
		dry.DryRun = true
		if err := switchover.Failover(pairtest.Context(t), dry); err != nil || !pairtest.ClosedTo(t, w.B) {
			t.Fatalf("dry: %v", err)
		}
		if all, err := os.ReadDir(w.dir); err != nil || len(all) > 0 {
			t.Fatalf("a dry run left %v, %v", all, err)
		}

		ctx, kill := context.WithCancel(pairtest.Context(t))
		err = switchover.Failover(ctx, w.failover(t, func(l switchover.Line) {
			if l.Step == "record" && l.State == switchover.Done {
				kill()
			}
		}))
		kill()
		if err == nil || !pairtest.ClosedTo(t, w.B) {
			t.Fatalf("killed: %v", err)
		}
		if err := switchover.Failover(pairtest.Context(t), w.failover(t, nil)); err != nil || pairtest.ClosedTo(t, w.B) {
			t.Fatalf("going on: %v", err)
		}
		b, err := os.ReadFile(filepath.Join(w.dir, "failover.report.json"))
		if err != nil {
			t.Fatal(err)
		}
		var r report.Report
		if err := json.Unmarshal(b, &r); err != nil || r.From != "dc-a" || len(r.Have) != 2 || len(r.Own) != 3 || len(r.Opened["default"]) != 3 {
			t.Fatalf("%v: %s", err, b)
		}
		short := 0
		for _, h := range r.Have {
			// two of 3 partitions share slots with each partition of the 2
			if len(h.Places) != 2 || h.Places[0].Partition != h.Partition || h.Places[1].Partition != h.Partition+1 {
				t.Errorf("%+v", h)
			}
			at, err := event.ParsePosition(h.From)
			if err != nil {
				t.Fatal(err)
			}
			if at.Index < ends[h.Partition].LastEvent.GetIndex() {
				short++
			}
		}
		if short != 1 {
			t.Errorf("one of the partitions has lost something: %s; they ended at %v", b, ends)
		}
		if text, err := os.ReadFile(filepath.Join(w.dir, "failover.report.txt")); err != nil || !strings.Contains(string(text), "zankv-repair loss --nodes "+w.A.GRPC+" --survivor "+w.B.GRPC+" --namespace default") {
			t.Errorf("%v: %s", err, text)
		}
		if err := switchover.Failover(pairtest.Context(t), w.failover(t, nil)); err != nil {
			t.Errorf("once more: %v", err)
		}
		if again, err := os.ReadFile(filepath.Join(w.dir, "failover.report.json")); err != nil || !bytes.Equal(again, b) {
			t.Errorf("%v: a repetition has changed the report to %s", err, again)
		}
		pairtest.MustSet(t, w.B, "after", "1")
	})
}
