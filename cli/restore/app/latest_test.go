package app

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	backup "github.com/zankv/zankv/cli/backup/app"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cli/test/pairtest"
)

func TestLatestAfterFailover(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		a, b, drill := pairtest.NewSide(t, "dc-a", 1), pairtest.NewSide(t, "dc-b", 1), pairtest.NewSide(t, "dc-c", 1)
		data, archive := t.TempDir(), t.TempDir()
		backUp := func(s *pairtest.Side) (manifest string) {
			t.Helper()
			var out, errs bytes.Buffer
			args := []string{"backup", "-lookup", s.GRPC, "-data_dir", data, "--archive", archive}
			if code := program.Run(pairtest.Context(t), backup.New(strings.NewReader(""), &out, &errs), args); code != 0 {
				t.Fatalf("backup of %s: exit %d: %s", s.ID, code, &errs)
			}
			manifest, _, _ = strings.Cut(out.String(), ": ")
			return manifest
		}
		latest := func(s *pairtest.Side, path string) []string {
			return []string{"-lookup", s.GRPC, "-data", path, "--to", "latest"}
		}
		restores := func(path, want string) {
			t.Helper()
			testkit.Await(t, "the balance "+want, func() error {
				expect(t, latest(drill, path), 0)
				if got := drill.Client.Get(t.Context(), "balance").Val(); got != want {
					return fmt.Errorf("it is %q", got)
				}
				return nil
			})
		}
		pairtest.Adopt(t, a, b)
		pairtest.MustSet(t, a, "balance", "100")
		ofA := backUp(a)
		expect(t, latest(b, data), 3, "isn't that of the running cluster dc-b", "-data "+ofA)

		pairtest.MustSet(t, b, "balance", "70")
		ofB := backUp(b)
		pairtest.MustSet(t, b, "balance", "50")
		restores(data, "50")
		restores(ofA, "100")

		// The clients go back, but the backup job doesn't.
		b.Stop()
		pairtest.MustSet(t, a, "balance", "20")
		restores(ofA, "20")
		expect(t, latest(drill, data), 3, "cluster dc-a took writes after the archive of dc-b ended", ofA)

		// An archive has begun after the last backup.
		orphan := filepath.Join(archive, time.Now().Add(time.Hour).UTC().Format("20060102T150405Z"))
		folders, _ := filepath.Glob(filepath.Join(archive, "2*Z"))
		if len(folders) != 1 || os.Rename(folders[0], orphan) != nil || os.Remove(ofB) != nil {
			t.Fatalf("the archive of dc-b can't be moved: %q", folders)
		}
		expect(t, latest(drill, data), 3, orphan, "has no backup of that cluster")
	})
}
