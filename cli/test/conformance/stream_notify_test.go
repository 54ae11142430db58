package conformance

import (
	"strings"
	"testing"

	"github.com/zankv/zankv/cluster/command/commandtest"
)

// XDELEX and XACKDEL notify as in Redis 8.8.0: only if they remove an entry.
func TestDeletionsNotify(t *testing.T) {
	d := &derived{layer: newLayer(t, false)}
	d.Listen("KA")
	for _, line := range []string{"xadd k 1 f v", "xadd k 2 f v", "xadd k 3 f v", "xgroup create k g 0",
		"xreadgroup group g c streams k >", "xgroup create k h 0"} {
		d.Do(commandtest.Words(line)...)
	}
	const deleted = "__keyspace@0__:k xdel"
	for _, step := range [][2]string{
		{"xackdel k g ids 1 1", deleted}, {"xdelex k ids 1 2", deleted}, {"xdelex k delref ids 1 2", ""},
		{"xackdel k g acked ids 1 3", ""}, {"xdelex k acked ids 1 3", ""}, {"xdelex k delref ids 1 3", deleted},
	} {
		d.Do(commandtest.Words(step[0])...)
		if got := strings.Join(d.Heard(), ", "); got != step[1] {
			t.Errorf("%s notifies %q, want %q", step[0], got, step[1])
		}
	}
}
