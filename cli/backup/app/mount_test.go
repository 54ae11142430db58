package app

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/changefeed/admin"
	"github.com/zankv/zankv/cli/internal/backup/backupdir"
	"github.com/zankv/zankv/cli/internal/backup/pitr"
	"github.com/zankv/zankv/cli/test/pairtest"
)

// A changefeed that starts without its archive waits for it, and then leaves no gap. This one has
// been idle since the backup, so its checkpoint has never moved.
func TestArchiveIsMountedLate(t *testing.T) {
	t.Parallel()
	pairtest.Bubble(t, func(t *testing.T) {
		must := func(_ any, err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		const id = "archive-default"
		s, data, folder := pairtest.NewSide(t, "dc-a", 1), t.TempDir(), filepath.Join(t.TempDir(), "archive")
		defer s.Stop() // before its archive is removed
		if code, _, stderr := command(t, "-lookup", s.GRPC, "-data_dir", data, "--archive", folder); code != 0 {
			t.Fatalf("exit %d: %s", code, stderr)
		}
		base, err := backupdir.Open(data)
		must(nil, err)
		feeds, err := admin.Dial([]string{s.GRPC})
		must(nil, err)
		defer feeds.Close()

		must(feeds.Pause(pairtest.Context(t), id))
		must(nil, os.Rename(folder, folder+".away"))
		must(feeds.Resume(pairtest.Context(t), id))
		pairtest.MustSet(t, s, "meanwhile", "1")
		testkit.Await(t, "the finding", func() error {
			status, err := feeds.Get(pairtest.Context(t), id)
			if trouble := status.Progress[0].Trouble; trouble == nil || !strings.Contains(trouble.Reason, "is missing") {
				return fmt.Errorf("%+v, %v", trouble, err)
			}
			return nil
		})
		must(nil, os.Rename(folder+".away", folder))
		testkit.Eventually(t, "the change in the archive", func() bool {
			r, err := pitr.Make(pairtest.Context(t), pitr.Options{Base: base, Archive: base.Manifest.Archive, Dir: t.TempDir()})
			must(nil, err)
			return r.Changes == 1
		})
	})
}
