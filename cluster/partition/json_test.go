package partition

import (
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/event"
)

// Until the switch to the format with JSON documents, no command makes one.
func TestJSONNeedsItsFormat(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		payload := func() string {
			c := newCluster(t, 1, nil)
			expect(t, "json.set", c.do("json.set", "d", "$", `{"a":1}`), "+OK\r\n")
			expect(t, "json.numincrby", c.do("json.numincrby", "d", "$.a", "1"), "$3\r\n[2]\r\n")
			c.equal()
			for _, m := range c.members {
				m.equalsItsLog()
			}
			_, dump, _ := strings.Cut(c.do("dump", "d"), "\r\n")
			return strings.TrimSuffix(dump, "\r\n")
		}()
		c := newCluster(t, 1, func(o *Options) { o.EventFormat = event.JSONFormat - 1 })
		for _, args := range [][]string{{"json.set", "d", "$", "1"}, {"json.merge", "d", "$", "1"}, {"json.mset", "d", "$", "1"}, {"restore", "d", "0", payload}} {
			if got := c.do(args...); !strings.HasPrefix(got, "-ERR '"+args[0]+"' needs the newest formats") {
				t.Errorf("%s: %q", args[0], got)
			}
		}
		expect(t, "exists", c.do("exists", "d"), ":0\r\n")
	})
}
