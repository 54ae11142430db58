package partition

import (
	"fmt"
	"strings"
	"testing"

	"github.com/zankv/zankv/cluster/command"
)

// TestLargeGroupsAreRemoved removes more pending entries and consumers than an event has room for.
// The replicas and another cluster follow, and another group keeps its entries.
func TestLargeGroupsAreRemoved(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		limits := command.Limits{Event: 20_000}
		limits.SetDefaults()
		a, b, _, _ := two(t, 3, 1, func(o *Options) { o.Limits, o.MaxEventBytes = &limits, limits.Event })
		s := a.flows(b)
		run := func(line string) string {
			req := streamRequest(line)
			a.leader().submit(req)
			return string(req.Reply.Buf)
		}
		want := func(line, reply string) {
			t.Helper()
			if got := run(line); !strings.HasPrefix(got, reply) {
				t.Fatalf("%s: %q, want %q", line, got, reply)
			}
			s.catchUp()
			a.sameAs(b)
		}
		for i := range 600 {
			run(fmt.Sprintf("xadd s %d-1 f v", i+1))
		}
		run("xgroup create s g 0")
		run("xgroup create s other 0")
		run("xreadgroup group other ann count 3 streams s >")
		for i := range 60 {
			run("xreadgroup group g " + []string{"ann", "bob"}[i%2] + " count 10 streams s >")
		}
		for i := range 600 {
			run(fmt.Sprint("xgroup createconsumer s g idle", i))
		}
		want("xgroup delconsumer s g bob", ":300\r\n")
		want("xpending s g", "*4\r\n:300\r\n$3\r\n1-1\r\n$5\r\n590-1\r\n*1\r\n")
		want("xgroup destroy s g", ":1\r\n")
		want("xgroup create s g 0", "+OK\r\n")
		want("xinfo consumers s g", "*0\r\n")
		want("xclaim s g ann 0 1-1 590-1", "*0\r\n")
		want("xpending s other", "*4\r\n:3\r\n")
		a.equal()
	})
}
