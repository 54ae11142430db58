package resp

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cluster/command"
)

// TestPatienceGrowsWithTheWork: a command that takes the leader long isn't answered with UNKNOWN
// by the node that forwards it.
func TestPatienceGrowsWithTheWork(t *testing.T) {
	for line, want := range map[string]time.Duration{
		"sadd k m":                               time.Second,
		"sadd k" + strings.Repeat(" m", 200_000): 3 * time.Second,
		"xgroup create k g 0":                    time.Second,
		"xgroup destroy k g":                     61 * time.Second,
		"xgroup delconsumer k g c":               61 * time.Second,
		"xtrim k maxlen 0":                       61 * time.Second,
	} {
		k := new(call)
		k.Args = bytes.Fields([]byte(line))
		k.Spec, _, _ = command.Resolve(k.Args, &command.DefaultLimits)
		if got := (&lane{calls: []*call{k}}).patience(time.Second); got != want {
			t.Errorf("%.30s: %v, want %v", line, got, want)
		}
	}
}
