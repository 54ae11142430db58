package resp

import (
	"fmt"
	"strings"
	"testing"

	"github.com/zankv/zankv/cdc/base/testkit"
)

// TestNumericCursors checks that scans of elements have numbers as cursors on bound ports, and
// texts where keys come with their namespace.
func TestNumericCursors(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		cl := newCluster(t, 2, nil, oneNamespace(4))
		shared := cl.nodes[0].dial(SharedPort)
		shared.want("+OK\r\n", "SET", "default:t:h", "abcdefg")
		page := func(fields string) string {
			r := fmt.Sprintf("*%d\r\n", 2*len(fields))
			for _, f := range fields {
				r += "$1\r\n" + string(f) + "\r\n$1\r\nv\r\n"
			}
			return r
		}
		shared.want("*2\r\n$1\r\nc\r\n"+page("abc"), "HSCAN", "default:t:h", "", "COUNT", "3")
		shared.want("*2\r\n$1\r\nf\r\n"+page("def"), "HSCAN", "default:t:h", "c", "COUNT", "3")
		bound := cl.nodes[1].dial(NamespacePort)
		found, cursor := "", "0"
		for n := 0; ; n++ {
			all := texts(bound.do("HSCAN", "t:h", cursor, "COUNT", "3"))
			for i := 1; i < len(all); i += 2 {
				found += all[i]
			}
			if n == 1 { // a cursor may be used again
				if again := texts(bound.do("HSCAN", "t:h", cursor, "COUNT", "3")); strings.Join(again[1:], "") != strings.Join(all[1:], "") {
					t.Errorf("again: %q, before %q", again, all)
				}
			}
			if cursor = all[0]; cursor == "0" {
				break
			}
			if strings.Trim(cursor, "0123456789") != "" {
				t.Fatalf("cursor %q", cursor)
			}
		}
		if found != "abcdefg" {
			t.Errorf("found %q", found)
		}
		cursor = texts(bound.do("HSCAN", "t:h", "0", "COUNT", "3"))[0]
		whole := "*2\r\n$1\r\n0\r\n" + page("abcdefg")
		bound.want("+OK\r\n", "SET", "t:other", "abcdefg")
		bound.want(whole, "HSCAN", "t:other", cursor, "COUNT", "100")
		for _, madeUp := range []string{"12345", "-1", "18446744073709551615"} {
			bound.want(whole, "HSCAN", "t:h", madeUp, "COUNT", "100")
		}
		bound.want("-ERR invalid cursor\r\n", "HSCAN", "t:h", "x")
		bound.want("-ERR syntax error\r\n", "HSCAN", "t:h", "0", "COUNT", "0")
		bound.want("+OK\r\n", "MULTI")
		bound.want("+QUEUED\r\n", "HSCAN", "t:h", cursor, "COUNT", "100")
		bound.want("+QUEUED\r\n", "HSCAN", "t:h", "77", "COUNT", "100")
		bound.want("*2\r\n*2\r\n$1\r\n0\r\n"+page("defg")+whole, "EXEC")
		if got := bound.do("INFO", "stats"); !strings.Contains(got, "scan_restarts:5\r\n") {
			t.Errorf("5 scans began again, but INFO has %q", got)
		}
	})
}
