package history

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/feed/feedtest"
)

// A long log, which is searched from new to old, gives the same changes as a short one.
func TestSearchFromNewToOld(t *testing.T) {
	h := feedtest.NewHistoryOf(0)
	for i := range 200 {
		h.Set(2, fmt.Sprint("users:", 40+i%7), fmt.Sprint(i))
		if i%11 == 0 {
			h.Append(2, nil)
		}
	}
	n := feedtest.NewNamespace(t, h)
	n.Replicas[0].Truncate(20)
	at := func(second int64) time.Time { return time.Unix(second, feedtest.StartTime) }
	for _, limit := range []int{1, 5, 24, 100} {
		for _, period := range [][2]time.Time{{}, {at(101)}, {1: at(150)}, {at(5), at(66)}, {1: at(3)}, {1: at(999)}} {
			ask := func(c *Config) { c.JSON, c.Limit, c.Since, c.Until = true, limit, period[0], period[1] }
			n.Replicas[0].Bytes.Store(0)
			want, wantRemarks := printed(t, n, ask)
			n.Replicas[0].Bytes.Store(1 << 40)
			got, remarks := printed(t, n, ask)
			early := remarks == "… there may be changes before these: --limit 0 shows all\n"
			if got != want || !early && remarks != wantRemarks || early && strings.Count(got, "\n") < limit {
				t.Errorf("%d in %v: got\n%s%swant\n%s%s", limit, period, remarks, got, wantRemarks, want)
			}
			if limit == 1 && got != "" && !early {
				t.Errorf("the last change in %v took the whole log", period)
			}
		}
	}
}
