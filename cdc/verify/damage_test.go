//zankv:test norace
package verify

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/archive/streamtest"
)

// The newest segment of an archive is right wherever its writer has stopped, and not if it is damaged.
func TestEndOfArchive(t *testing.T) {
	dir, s := t.TempDir(), streamtest.NewPartition(1, 0).Fill(12, false)
	archived(t, "file://"+dir, 0, s)
	segments, err := filepath.Glob(dir + "/default-0/*.jsonl")
	if err != nil || len(segments) != 1 {
		t.Fatal(segments, err)
	}
	whole, err := os.ReadFile(segments[0])
	if err != nil {
		t.Fatal(err)
	}
	verify := func(content []byte) *Report {
		if err := os.WriteFile(segments[0], content, 0o600); err != nil {
			t.Fatal(err)
		}
		return run1(t, dir, Options{})
	}
	end := len(whole)
	for size := end; size > end/2; size -= 1 + (end-size)/30 {
		if r := verify(whole[:size]); !r.OK() {
			t.Fatalf("%d of %d bytes are written: %v", size, end, firstProblem(r))
		}
	}
	with := func(at int, text string) []byte { return slices.Concat(whole[:at], []byte(text), whole[at+len(text):]) }
	lines := bytes.SplitAfter(whole, []byte("\n"))
	for name, content := range map[string][]byte{
		"the first line":       with(3, "X"),
		"a hole":               with(end/2, strings.Repeat("\x00", 100)),
		"a missing line":       bytes.Join(slices.Delete(slices.Clone(lines), 2, 3), nil),
		"the last line":        with(end-10, "X"),
		"the last line's feed": with(end-1, "X"),
		"zeros at the end":     with(end-20, strings.Repeat("\x00", 20)),
	} {
		r := verify(content)
		if r.Verdict != Violated || !strings.Contains(firstProblem(r).What, "is damaged at byte") {
			t.Errorf("%s: %s, %v", name, r.Verdict, firstProblem(r))
		}
	}
}
