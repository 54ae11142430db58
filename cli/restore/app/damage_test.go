package app

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/internal/backup/pitr"
	"github.com/zankv/zankv/cli/test/pairtest"
	"github.com/zankv/zankv/cli/test/restoretest"
)

// Damage at the end of an archive matters only for the moments behind it.
func TestDamagedEnd(t *testing.T) {
	pairtest.Bubble(t, func(t *testing.T) {
		s := pairtest.NewSide(t, "dc-a", 1)
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		data, live, folder := t.TempDir(), t.TempDir(), t.TempDir()
		archiveDatabase(t, s, 0, live, "latest")
		save(t, s, data, 0, &backupfmt.Archive{URI: folder})
		pairtest.MustSet(t, s, "k", "early")
		early := restoretest.Between(t).Format(time.RFC3339Nano)
		pairtest.MustSet(t, s, "other", "v")
		pairtest.MustSet(t, s, "k", "damaged")
		late := restoretest.Between(t).Format(time.RFC3339Nano)
		to := func(moment string, more ...string) []string {
			return append([]string{"-lookup", s.GRPC, "-data", data, "--to", moment}, more...)
		}
		testkit.Await(t, "the archive to reach the moment", func() error { return try(t, to(late, "--archive", live), 0) })

		// The copy is without libraries, as an earlier release writes it.
		segments, err := filepath.Glob(live + "/default-0/*.jsonl")
		must(err)
		must(os.Mkdir(folder+"/default-0", 0o700))
		for _, name := range segments {
			content, err := os.ReadFile(name)
			must(err)
			content = bytes.Replace(content, []byte(`"damaged"`), []byte(`"damaged `), 1)
			must(os.WriteFile(strings.Replace(name, live, folder, 1), content, 0o600))
		}
		const damage = "is damaged at byte"
		expect(t, to(late), 3, "the archive ends before that time", damage)
		expect(t, to("latest", "--dry-run"), 1, damage)
		expect(t, to("latest"), 1, "2 keys restored", "may lack the latest changes", damage)
		if got := s.Client.Get(t.Context(), "k").Val(); got != "early" {
			t.Errorf("got %q, want the value before the damage", got)
		}
		expect(t, to(early), 0, "1 key restored", "warning: changes of function libraries")

		b, err := backupdir.Open(data)
		must(err)
		_, err = pitr.Restorable(pairtest.Context(t), []pitr.Set{{b.Manifest}})
		if err == nil || !strings.Contains(err.Error(), damage) {
			t.Errorf("backup verify: %v", err)
		}
	})
}
