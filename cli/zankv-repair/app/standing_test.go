package app

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cli/internal/repair/status"
	"github.com/zankv/zankv/cli/test/pairtest"
	"github.com/zankv/zankv/cli/test/pairtest/realpair"
)

func standing(t *testing.T, w *pairtest.Pair) (s status.Standing) {
	t.Helper()
	if err := json.Unmarshal([]byte(must(t, "status --json --clusters "+w.A.GRPC+","+w.B.GRPC)), &s); err != nil {
		t.Fatal(err)
	}
	return s
}

// way returns how the changes get from one cluster to the other.
func way(t *testing.T, s *status.Standing, from string) *status.Way {
	t.Helper()
	for i := range s.Ways {
		if s.Ways[i].From == from {
			return &s.Ways[i]
		}
	}
	t.Fatalf("no way from %s: %+v", from, s)
	return nil
}

// status counts the lag from the end of the source's log, so it is seen without a syncer, too.
func TestStatus(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		w := pairtest.New(t)
		stop := pairtest.Carry(t, w.A, w.B)
		pairtest.MustSet(t, w.A, "k", "0")
		pairtest.AllArrives(t, w.A, w.B) // a link that opens adds an entry to the log, which mustn't be among those counted
		pairtest.MustSet(t, w.A, "k", "1")
		testkit.Eventually(t, "dc-b has everything", func() bool {
			s := standing(t, w)
			a := way(t, &s, "dc-a")
			return a.State == status.WayRuns && a.Entries == 0
		})
		stop()
		pairtest.MustSet(t, w.A, "k", "2")
		testkit.Eventually(t, "a write is missing", func() bool {
			s := standing(t, w)
			a := way(t, &s, "dc-a")
			return a.State == status.WayIdle && a.Entries == 1 && a.Seconds > 0
		})
		s := standing(t, w)
		if b := way(t, &s, "dc-b"); b.State != status.WayNone || b.Entries != -1 || !strings.Contains(b.Problem, "no syncer has ever replicated") {
			t.Errorf("%+v", b)
		}
		if s.Clusters[0].Clients != "open" || s.Clusters[1].Clients != "closed" {
			t.Errorf("%+v", s.Clusters)
		}
		if got := must(t, "status --clusters "+w.A.GRPC+","+w.B.GRPC); !strings.Contains(got, "1 entry of ") {
			t.Error(got)
		}
		w.A.WithNamespace(t, "other", "")
		for name, code := range map[string]int{"default": 0, "other": 1, "none": 4} { // nobody replicates other
			r := command(t, "status --namespace "+name+" --clusters "+w.A.GRPC+","+w.B.GRPC)
			if r.code != code || strings.Contains(r.stdout, "default") != (code == 0) {
				t.Errorf("%s: %+v", name, r)
			}
		}
		w.A.Stop()
		r := command(t, "status --clusters "+w.A.GRPC+","+w.B.GRPC)
		if r.code != 5 || !strings.Contains(r.stdout, status.WayDead) || !strings.Contains(r.stderr, "no answer from "+w.A.GRPC) {
			t.Errorf("%+v", r)
		}
	})
}

// The commands in failover's report work as they are printed, also if clients were moved to and fro
// before. In the end they write to the first cluster again, and both clusters have the same.
func TestReport(t *testing.T) {
	t.Chdir(t.TempDir())
	pairtest.Bubble(t, func(t *testing.T) {
		w := pairtest.New(t)
		stop := pairtest.Carry(t, w.A, w.B)
		pairtest.Carry(t, w.B, w.A)
		do(t, w.A, "rpush list a")
		must(t, "switchover --from "+w.A.GRPC+" --to "+w.B.GRPC)
		must(t, "switchover --from "+w.B.GRPC+" --to "+w.A.GRPC)
		service, err := admin.Dial([]string{w.B.GRPC})
		if err != nil {
			t.Fatal(err)
		}
		defer service.Close()
		if _, err := service.Pause(pairtest.Context(t), "sync-default-to-dc-a"); err != nil { // the report must resume it
			t.Fatal(err)
		}
		stop()
		for _, words := range []string{"set lost 1", "set both from-a", "rpush list from-a"} {
			do(t, w.A, words)
		}
		said := must(t, "failover --force --from dc-a --from-nodes "+w.A.GRPC+" --to "+w.B.GRPC)
		for _, next := range []string{"zankv-repair loss --nodes " + w.A.GRPC + " --survivor " + w.B.GRPC, "zankv-repair diff --a " + w.A.GRPC + " --b " + w.B.GRPC} {
			if !strings.Contains(said, next) {
				t.Errorf("failover doesn't name %s: %s", next, said)
			}
		}
		for _, words := range []string{"set both from-b", "rpush list from-b"} {
			do(t, w.B, words)
		}
		report, err := os.ReadFile("zankv-failover-dc-a-dc-b.report.txt")
		if err != nil {
			t.Fatal(err)
		}
		ran := 0
		for line := range strings.Lines(string(report)) {
			if line = strings.TrimSpace(line); strings.HasPrefix(line, "zankv-") {
				t.Log(line)
				ran++
				runPrinted(t, w, line)
			}
		}
		if ran != 14 {
			t.Errorf("%d commands:\n%s", ran, report)
		}
		if pairtest.ClosedTo(t, w.A) || !pairtest.ClosedTo(t, w.B) {
			t.Error("clients can't write to dc-a only")
		}
		if r := command(t, "diff --a "+w.A.GRPC+" --b "+w.B.GRPC); r.code != 0 || do(t, w.B, "get lost") != "1" || do(t, w.A, "get both") != "from-b" {
			t.Errorf("%+v", r)
		}
	})
}

// runPrinted runs a command of the report. Syncers run in this process.
func runPrinted(t *testing.T, w *pairtest.Pair, line string) {
	t.Helper()
	words := strings.Fields(line)
	switch strings.Join(words[:2], " ") {
	case "zankv-repair failback": // the single steps follow it, and the drills run it in earnest
		must(t, strings.Join(words[1:], " ")+" --dry-run")
	case "zankv-cdc sync":
		if words[3] == w.A.GRPC { // the other one runs already
			pairtest.Carry(t, w.A, w.B)
		}
	case "zankv-cdc changefeed":
		client, err := admin.Dial([]string{words[4]})
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		if _, err := client.Resume(pairtest.Context(t), words[6]); err != nil || words[2] != "resume" {
			t.Fatalf("%s: %v", line, err)
		}
	case "zankv-repair status":
		testkit.Eventually(t, "each has the other's changes", func() bool {
			s := standing(t, w)
			return way(t, &s, "dc-a").Entries == 0 && way(t, &s, "dc-b").Entries == 0
		})
	default:
		confirm := map[string]string{"apply": " --no-confirm", "conflicts": " --no-confirm"}
		r := command(t, strings.Join(words[1:], " ")+confirm[words[1]])
		differ := r.code == 1 && (words[1] == "loss" || words[1] == "diff")
		if r.code != 0 && !differ {
			t.Fatalf("%s: %+v", line, r)
		}
	}
}

// close keeps clients out, and can be repeated.
func TestClose(t *testing.T) {
	t.Parallel()
	realpair.Use(t)
	s := pairtest.NewSide(t, "dc-a", 1)
	for range 2 {
		if got := must(t, "close --cluster "+s.GRPC); !strings.Contains(got, "namespace default") || !pairtest.ClosedTo(t, s) {
			t.Error(got)
		}
	}
	if r := command(t, "close --cluster "+s.GRPC+" --namespace none"); r.code != 4 {
		t.Errorf("%+v", r)
	}
}
