package partition

import (
	"fmt"
	"sync"
	"testing"

	"github.com/zankv/zankv/cluster/command"
)

// TestTrimGoesOn trims a long stream while others add to it. XTRIM works in pages, and other
// commands run in between.
//
//zankv:test system
func TestTrimGoesOn(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		leader := c.leader()
		var reqs []*command.Request
		for range 15_000 {
			reqs = append(reqs, request("xadd", "s", "*", "f", "v"))
		}
		leader.submit(reqs...)
		var others sync.WaitGroup
		for i := range 4 {
			others.Go(func() {
				for n := range 10 {
					leader.submit(request("xadd", "s", "*", "f", "v"), request("set", fmt.Sprint("k", i), fmt.Sprint(n)))
				}
			})
		}
		trim, last := request("xtrim", "s", "maxlen", "5"), request("xadd", "s", "maxlen", "5", "*", "f", "v")
		leader.submit(trim, last)
		others.Wait()
		var removed int
		if _, err := fmt.Sscanf(string(trim.Reply.Buf), ":%d", &removed); err != nil || removed < 14_995 || removed > 15_035 {
			t.Errorf("XTRIM replies %q", trim.Reply.Buf)
		}
		if string(last.Reply.Buf[:1]) != "$" {
			t.Errorf("XADD after it replies %q", last.Reply.Buf)
		}
		c.do("xtrim", "s", "maxlen", "5")
		if got := c.do("xlen", "s"); got != ":5\r\n" {
			t.Errorf("XLEN %q", got)
		}
		c.equal()
	})
}
