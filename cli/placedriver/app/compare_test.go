package app

import (
	"strings"
	"testing"
)

// TestCompare runs the commands that compare replicas on two nodes with RocksDB.
func TestCompare(t *testing.T) {
	c := startLocal(t, 2)
	t.Setenv("ZANKV_DRIVERS", c.DriverAddress())
	for _, step := range []struct {
		line   string
		code   int
		prints string
	}{
		{"compared", 1, "never"},
		{"compare default-0", 0, "default-0: equal"},
		{"compared", 1, "equal"},
		{"compare default-1 --json", 0, `"state": "equal"`},
		{"compared", 0, "equal"},
		{"compare default-2", 4, "there is no partition"},
		{"compare default-0 --keep 1", 4, "no voting replica"},
		{"compare default-0 --keep me", 2, "want none, or keep=NODE"},
	} {
		code, stdout, stderr := run(t, "placedriver ctl partition "+step.line)
		if code != step.code || !strings.Contains(stdout+stderr, step.prints) {
			t.Errorf("%s: exit %d, want %d and %q:\n%s%s", step.line, code, step.code, step.prints, stdout, stderr)
		}
	}
}
