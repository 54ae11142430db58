package app

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/internal/repair/report"
	"github.com/zankv/zankv/cli/internal/repair/status"
	"github.com/zankv/zankv/cli/test/pairtest"
)

// selected runs a command in a database, and returns the reply or the error as text.
func selected(t *testing.T, s *pairtest.Side, number int, args ...any) string {
	t.Helper()
	client, err := s.Peer.Redis(pairtest.Context(t), "default", "")
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	conn := client.Conn()
	defer conn.Close()
	if err := conn.Select(pairtest.Context(t), number).Err(); err != nil {
		t.Fatal(err)
	}
	reply, err := conn.Do(pairtest.Context(t), args...).Text()
	if err != nil {
		return err.Error()
	}
	return reply
}

// listedByLoss returns the writes in the output of loss --json, as namespace/key.
func listedByLoss(t *testing.T, r result) (all []string) {
	t.Helper()
	for line := range strings.Lines(r.stdout) {
		var l struct {
			Write struct{ Namespace, Key string }
		}
		if err := json.Unmarshal([]byte(line), &l); err != nil {
			t.Fatal(err)
		}
		all = append(all, l.Write.Namespace+"/"+l.Write.Key)
	}
	return all
}

// dc-a dies while its databases are in every state: 1 is replicated, 2 is unknown to dc-b, and dc-b
// has 3 but never got anything for it.
func TestFailoverOfDatabases(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		dir := t.TempDir()
		w := &pairtest.Pair{A: pairtest.NewSide(t, "dc-a", 1), B: pairtest.NewSide(t, "dc-b", 1)}
		line := "status --clusters " + w.A.GRPC + "," + w.B.GRPC
		w.B.SetClosed(t, true)
		if r := command(t, line); r.code != 1 || !strings.Contains(r.stderr, "complete copy of default of dc-a") {
			t.Errorf("without a syncer: %+v", r)
		}
		selected(t, w.A, 1, "set", "job", "new")
		const library = "#!lua name=%s\nredis.register_function('%[1]s', function() return 1 end)"
		if err := w.A.Client.FunctionLoad(t.Context(), fmt.Sprintf(library, "early")).Err(); err != nil {
			t.Fatal(err)
		}
		stop := pairtest.Carry(t, w.A, w.B)
		testkit.Eventually(t, "dc-b has everything", func() bool {
			r := command(t, line)
			return r.code == 0 && strings.Count(r.stdout, " nothing ") == 2
		})
		stop()
		for number, key := range []string{"zero", "job", "two", "three"} {
			if got := selected(t, w.A, number, "set", key, "paid"); got != "OK" {
				t.Fatal(got)
			}
		}
		w.B.SetClosed(t, false)
		selected(t, w.B, 3, "set", "own", "1")
		must(t, "close --namespace default --cluster "+w.B.GRPC)

		r := command(t, line+" --json")
		var s status.Standing
		if err := json.Unmarshal([]byte(r.stdout), &s); err != nil {
			t.Fatal(err)
		}
		want := []status.Unreplicated{
			{Cluster: "dc-a", Namespace: "default_db2"}, {Cluster: "dc-a", Namespace: "default_db3"},
			{Cluster: "dc-b", Namespace: "default_db3"},
		}
		home := way(t, &s, "dc-a")
		if r.code != 1 || !slices.Equal(s.Unreplicated, want) || home.Entries != -1 || len(home.Without) != 2 {
			t.Errorf("status: %+v", r)
		}
		r = command(t, line)
		if !strings.Contains(r.stdout, "dc-b has no default_db2") || strings.Contains(r.stdout, "nothing") {
			t.Errorf("status: %+v", r)
		}

		clusters := " --cluster " + w.A.GRPC + " --survivor " + w.B.GRPC
		missing := []string{"default/zero", "default_db1/job", "default_db2/two", "default_db3/three"}
		must(t, "export "+dir+"/unsent"+clusters)
		if r := command(t, "export "+dir+"/since --since 0=1-1 --cluster "+w.A.GRPC); r.code != 0 {
			t.Fatalf("%+v", r)
		}
		file := " --survivor " + w.B.GRPC + " --file " + dir
		for words, want := range map[string][]string{
			clusters: missing, clusters + " --namespace default_db2": missing[2:3],
			file + "/unsent": missing, file + "/since": missing, file + "/unsent --namespace default_db2": missing[2:3],
		} {
			if r := command(t, "loss --json"+words); r.code != 1 || !slices.Equal(listedByLoss(t, r), want) {
				t.Errorf("loss%s: %+v", words, r)
			}
		}
		if r := command(t, "loss"+clusters); !strings.Contains(r.stdout, "\ndefault_db2-0 ") {
			t.Errorf("%+v", r)
		}
		if err := os.Remove(dir + "/since.db1"); err != nil {
			t.Fatal(err)
		}
		if r := command(t, "loss"+file+"/since"); r.code != 5 || !strings.Contains(r.stderr, "has nothing of default_db1") {
			t.Errorf("without the file of a database: %+v", r)
		}

		failover := func(flags string) (report report.Report) {
			t.Helper()
			words := "failover --to " + w.B.GRPC + " --from-nodes " + w.A.GRPC + " --state " + dir + "/state" + flags
			r := command(t, words)
			said := r.stdout
			for _, r := range []result{r, command(t, words)} {
				if r.code != 7 || !strings.Contains(r.stderr, "can write to dc-b, but it lacks data of dc-a: all writes") {
					t.Errorf("%+v", r)
				}
			}
			b, err := os.ReadFile(dir + "/state.report.json")
			if err == nil {
				err = json.Unmarshal(b, &report)
			}
			if err != nil || !strings.Contains(said, "ever reached dc-b: "+strings.Join(report.Unreplicated, ", ")) {
				t.Fatalf("%v: %s", err, said)
			}
			opened := slices.Sorted(maps.Keys(report.Opened))
			if !slices.Equal(opened, []string{"default", "default_db1", "default_db3"}) {
				t.Errorf("opened: %v", opened)
			}
			return report
		}
		if err := w.A.Client.FunctionLoad(t.Context(), fmt.Sprintf(library, "late")).Err(); err != nil {
			t.Fatal(err)
		}
		r = command(t, "failover --dry-run --force --to "+w.B.GRPC+" --from-nodes "+w.A.GRPC)
		if r.code != 7 || !pairtest.ClosedTo(t, w.B) {
			t.Errorf("dry run: %+v", r)
		}
		got := failover(" --force")
		if len(got.Missing) != 2 || !strings.Contains(got.Missing[1], "late") || got.Libraries[0].Name != "early" {
			t.Errorf("libraries: %+v", got)
		}
		if !slices.Equal(got.Unreplicated, []string{"default_db2", "default_db3"}) || got.Unknown != nil {
			t.Errorf("while dc-a answers: %+v", got)
		}
		w.A.Stop()
		w.B.SetClosed(t, true)
		got = failover(" --namespace default")
		unknown := got.Unknown["default"]
		if !slices.Equal(got.Unreplicated, []string{"default_db3"}) || len(unknown) != 13 || unknown[0] != 2 {
			t.Errorf("while dc-a is dead: %+v", got)
		}
		if !strings.Contains(strings.Join(got.Unchecked, ";"), "function libraries") {
			t.Errorf("not checked: %q", got.Unchecked)
		}

		if r := command(t, "loss --replay --no-confirm"+file+"/unsent"); r.code != 0 {
			t.Fatalf("%+v", r)
		}
		for number, key := range []string{"zero", "job", "two", "three"} {
			if got := selected(t, w.B, number, "get", key); got != "paid" {
				t.Errorf("%s in database %d: %s", key, number, got)
			}
		}
		if got := do(t, w.B, "dbsize") + selected(t, w.B, 2, "randomkey"); got != "1two" {
			t.Errorf("further keys were written: %s", got)
		}
	})
}
