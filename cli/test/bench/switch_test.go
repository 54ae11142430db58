package bench

import (
	"maps"
	"testing"
)

func TestStepDurations(t *testing.T) {
	got, err := stepDurations(`{"step":"check","state":"running"}
{"step":"check","state":"done","took_ms":30}
{"step":"adopt","state":"done"}
{"step":"open","state":"done","took_ms":4}
`, "x")
	if want := (Samples{"x.check.ms": 30, "x.open.ms": 4}); err != nil || !maps.Equal(got, want) {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
	if _, err := stepDurations("check: done\n", "x"); err == nil {
		t.Error("text was taken for JSON")
	}
}
