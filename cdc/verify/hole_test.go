//zankv:test norace
package verify

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/zankv/zankv/cdc/archive/streamtest"
)

func TestHolesInArchive(t *testing.T) {
	folder := t.TempDir()
	for n := range uint32(3) {
		archived(t, "file://"+folder+"?segment-bytes=4KiB&compression=none", n,
			streamtest.NewPartition(1, n).Fill(60, false))
	}
	segments, err := filepath.Glob(folder + "/default-0/*.jsonl")
	if err != nil || len(segments) < 3 {
		t.Fatal(segments, err)
	}
	for _, step := range []struct {
		remove string
		ok     bool
	}{{segments[1], false}, {segments[0], true}, {folder + "/default-1", false}} {
		if err := os.RemoveAll(step.remove); err != nil {
			t.Fatal(err)
		}
		if r, err := Run(t.Context(), folder, Options{}); (err == nil && r.OK()) != step.ok {
			t.Errorf("without %s: %+v, %v", step.remove, r, err)
		}
	}
}
