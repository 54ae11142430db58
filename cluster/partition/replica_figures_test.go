package partition

import (
	"fmt"
	"math"
	"testing"
)

func TestAverageTTL(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1, nil)
		check := func(seconds float64) {
			t.Helper()
			got, err := c.leader().replica.AverageTTL()
			must(t, err)
			if got < seconds*800 || got > seconds*1200 {
				t.Errorf("%.0f ms, want about %.0f s", got, seconds)
			}
		}
		c.do("set", "stays", "1")
		check(0)
		c.do("set", "far", "1", "pxat", "9223372036854775807")
		check(math.MaxInt64 / 1000)
		c.do("del", "far")
		c.do("set", "a", "1", "ex", "1000")
		check(1000)
		for i := range 300 {
			c.do("set", fmt.Sprint(i), "1", "ex", fmt.Sprint(600+5*i))
		}
		check(1350)
	})
}
