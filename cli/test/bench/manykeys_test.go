package bench

import (
	"bytes"
	"testing"
	"time"

	"github.com/zankv/zankv/cli/test/processes"
)

// All steps run against a real cluster with few keys. They fail if a key is missing, or the second replica.
func TestRunManyKeys(t *testing.T) {
	t.Parallel()
	bin, err := processes.Build(false)
	if err != nil {
		t.Fatal(err)
	}
	var progress bytes.Buffer
	rep, err := Run(t.Context(), Options{
		Zankv: bin.Zankv, ZankvCDC: bin.CDC, Dir: t.TempDir(), Only: []string{manyKeysName},
		Rounds: 1, Each: 5 * time.Millisecond, Keys: 45, Progress: &progress,
	})
	if err != nil {
		t.Fatalf("%v, after\n%s", err, progress.String())
	}
	for _, l := range rep.Lines {
		if l.Value <= 0 {
			t.Errorf("%s: %v", l.Of, l.Value)
		}
	}
}
