package app

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cli/internal/backup/dump"
	"github.com/zankv/zankv/cli/internal/repair/plan"
	"github.com/zankv/zankv/cli/test/pairtest"
)

func contentOf(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

func overwrite(t *testing.T, path, content string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestDamagedExportIsNotReplayed(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		w := pairtest.New(t)
		stop := pairtest.Carry(t, w.A, w.B)
		do(t, w.A, "set {k}0 sent")
		pairtest.AllArrives(t, w.A, w.B)
		stop()
		do(t, w.A, "set {k}1 first")
		do(t, w.A, "mset {k}2 debit {k}3 credit")
		w.A.SetClosed(t, true)
		w.B.SetClosed(t, false)
		file := filepath.Join(t.TempDir(), "unsent")
		must(t, "export "+file+" --nodes "+w.A.GRPC+" --survivor "+w.B.GRPC)
		for name, text := range testkit.DamagedLines(contentOf(t, file), "debit") {
			overwrite(t, file, text)
			r := command(t, "loss --replay --no-confirm --file "+file+" --survivor "+w.B.GRPC)
			if r.code != 2 || !strings.Contains(r.stderr, "damaged") || w.B.Client.Exists(t.Context(), "{k}1").Val() > 0 {
				t.Errorf("%s: %+v", name, r)
			}
		}
	})
}

func TestDamagedUndoIsNotApplied(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		s := pairtest.NewSide(t, "dc-a", 1)
		do(t, s, "set k value")
		undo := func(dump string) string {
			head := plan.AppendHead(nil, plan.Head{Namespace: "default", A: plan.Party{Cluster: s.ID, Nodes: s.GRPC}})
			put := plan.Entry{Choice: plan.Put, Key: []byte("k"), Sum: "other", Dump: []byte(dump)}
			return string(plan.Append(append(head, "#plan 0\n"...), &put))
		}
		dump := s.Client.Dump(t.Context(), "k").Val()
		whole := undo(dump)
		for _, c := range []struct {
			text, want string
			code       int
		}{
			{whole + "#end\n", "", 0},
			{strings.TrimSpace(whole), "has no #end", 0},
			{whole[:strings.Index(whole, " dump=")], "may be cut", 2},
			{whole[:len(whole)-5], "is damaged", 2},
			{undo(strings.Replace(dump, "value", "VALUE", 1)), "is damaged", 2},
		} {
			file := filepath.Join(t.TempDir(), "plan.undo")
			overwrite(t, file, c.text)
			r := command(t, "apply --no-confirm --json "+file)
			if r.code != c.code || !strings.Contains(r.stdout+r.stderr, c.want) || c.want == "" && r.stderr != "" {
				t.Errorf("%s\n%+v", c.text, r)
			}
		}
	})
}

func TestDiffOfDamagedFiles(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		s := pairtest.NewSide(t, "dc-a", 3)
		folder, data := t.TempDir(), t.TempDir()
		check := func(_ any, err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		feeds, err := admin.Dial([]string{s.GRPC})
		check(nil, err)
		defer feeds.Close()
		spec := changefeed.Spec{
			ID: "archive", Namespace: "default", SinkURI: "file://" + folder, From: "earliest",
			Heartbeat: changefeed.Duration(changefeed.MinHeartbeat),
		}
		spec.SetDefaults()
		check(feeds.Create(pairtest.Context(t), spec))
		do(t, s, "set k value")
		top, err := s.Peer.Topology(pairtest.Context(t), "default")
		check(nil, err)
		_, _, err = dump.Run(pairtest.Context(t), dump.Options{
			Nodes: []string{s.GRPC}, Namespace: "default", Types: backupfmt.Types, Dir: data, Now: time.Now,
			Say: func(string) {},
		}, top, &dump.Progress{})
		check(nil, err)
		archives := "diff --a-archive " + folder + " --b-archive " + folder
		testkit.Eventually(t, "the archive", func() bool { return command(t, archives+" --a "+data).code == 0 })
		s.Stop()

		files, err := filepath.Glob(data + "/*.db")
		check(nil, err)
		overwrite(t, files[0], strings.Replace(contentOf(t, files[0]), "value", "VALUE", 1))
		if r := command(t, archives+" --a "+data+" --b "+data); r.code == 0 || !strings.Contains(r.stderr, "SHA-256") {
			t.Errorf("an altered backup: %+v", r)
		}
		check(nil, os.RemoveAll(folder+"/default-1"))
		if r := command(t, archives); r.code == 0 || !strings.Contains(r.stderr, "default-1") {
			t.Errorf("a missing partition: %+v", r)
		}
	})
}
