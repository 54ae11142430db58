package undotest

import (
	"fmt"
	"strings"
	"testing"
)

// The ranking needs several patches, and a further player scores before each of them. If the clients begin after the
// plan, that has the whole key in one line.
func TestBusyRanking(t *testing.T) {
	const members = 45_000
	for _, from := range []string{"before the plan", "apply EVAL"} {
		t.Run(from, func(t *testing.T) {
			withSite(t, 1, func(s *site) {
				var fill strings.Builder
				for i := range members {
					if i%1000 == 0 {
						fill.WriteString(";zadd rank")
					}
					fmt.Fprint(&fill, " 100 p", i)
				}
				s.do(fill.String())
				players := 0
				s.repairWhile(s.window("flushdb"), from, func() {
					players++
					s.do(fmt.Sprint("zincrby rank 1 p", 9999-players)) // these are in the last patch
				})
				s.want("zcount rank 100 100; zcount rank 1 1", fmt.Sprint(members-players, players))
				s.run(0, "zankv-repair apply --no-confirm undo.txt.undo")
				s.want("zcard rank", fmt.Sprint(players))
			})
		})
	}
}
