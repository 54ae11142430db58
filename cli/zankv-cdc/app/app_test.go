//zankv:test system
package app

import (
	"bytes"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/feed/feedtest"
	"github.com/zankv/zankv/cli/internal/program"
)

func TestExitCodes(t *testing.T) {
	h := feedtest.NewHistory()
	h.Fill(2, 60)
	c := feedtest.NewCell(t, h, 2)
	for _, n := range c.Nodes {
		n.Replica.Truncate(40)
	}
	nodes := strings.Join(c.Addresses(), ", ,")
	tail := func(args ...string) []string {
		return append([]string{"tail", "--nodes", nodes, "--partition", "3", "--quiet"}, args...)
	}
	for _, c := range []struct {
		args   []string
		code   int
		stdout string
		stderr string
	}{
		{tail(), 0, `"position":"2-`, ""},
		{tail("--count", "2", "--follow", "--format", "text"), 0, "string  key:", ""},
		{tail("--from", "2-50", "--count", "1"), 0, `"position":"2-50"`, ""},
		{tail("--from", "latest"), 0, "", ""},
		{[]string{"tail", "--help"}, 0, "3  the position was compacted away", ""},
		{tail("--from", "2-1"), 3, "", "was compacted away on every replica; what follows 2-"},
		{tail("--from", "2-9999"), 1, "", "beyond what is applied"},
		{tail("--from", "7-50"), 1, "", "doesn't belong to this partition's history"},
		{tail("--partition", "9"), 4, "", "knows no such partition"},
		{tail("--namespace", "other"), 4, "", "no such namespace"},
		{[]string{"tail", "--nodes", ""}, 2, "", "--nodes is missing"},
		{tail("--from", "x"), 2, "", "invalid start"},
		{tail("--format", "xml"), 2, "", "want json, text or debezium"},
		{tail("--nonsense"), 2, "", "not defined"},
		{tail("extra"), 2, "", "want only options"},
		{tail("--partition", "4294967296"), 2, "", "doesn't exist"},
		{[]string{"nonsense"}, 2, "", "no command"},
		{nil, 0, "print the change events of a namespace", ""},
	} {
		var stdout, stderr bytes.Buffer
		code := program.Run(t.Context(), New(strings.NewReader(""), &stdout, &stderr), append([]string{"zankv-cdc"}, c.args...))
		if code != c.code || !strings.Contains(stdout.String(), c.stdout) || !strings.Contains(stderr.String(), c.stderr) || (code == 0) != (stderr.Len() == 0) {
			t.Errorf("%q: exit %d, want %d; standard output %.300q, error %q", c.args, code, c.code, stdout.String(), stderr.String())
		}
	}
}
