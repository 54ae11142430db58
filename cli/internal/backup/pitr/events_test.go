package pitr

import (
	"encoding/json"
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/zankv/zankv/backupfmt"
	"github.com/zankv/zankv/cdc/archive"
	"github.com/zankv/zankv/cdc/archive/streamtest"
	"github.com/zankv/zankv/cdc/event"
)

// The archive has no event after the cut, but its other files show that there were some.
func TestLostEventsAtTheEnd(t *testing.T) {
	s := streamtest.New(1)
	stamp := s.Event().Stamp
	lines := ""
	for _, m := range s.Units[0].Messages {
		lines += string(m.Value) + "\n"
	}
	note, err := json.Marshal(archive.Growth{
		Growth: event.Growth{From: 4, To: 8, Start: event.Position{Term: 99, Index: 1000000}},
		Last:   s.Event().Stamp.Position,
	})
	if err != nil {
		t.Fatal(err)
	}
	for name, files := range map[string]fstest.MapFS{
		"before an empty segment": {"00000000000001000000-99.000000000002-000001.1-1-500.jsonl": {}},
		"before a growth": {
			"00000000000000000000-0.000000000001-000001.0-0-0.jsonl": {Data: []byte(lines)},
			".growths/00000000000001000000.json":                     {Data: note},
		},
	} {
		dir := t.TempDir()
		if err := os.CopyFS(dir, files); err != nil {
			t.Fatal(err)
		}
		r, err := archive.OpenFolder(dir)
		if err != nil {
			t.Fatal(err)
		}
		_, _, err = new(survey).follow(t.Context(), r, []*backupfmt.Cut{{Position: stamp.Position, Chain: stamp.Chain}})
		if err == nil || !strings.Contains(err.Error(), "lacks") {
			t.Errorf("%s: %v", name, err)
		}
	}
}
