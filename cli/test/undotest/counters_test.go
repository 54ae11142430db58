package undotest

import (
	"fmt"
	"strings"
	"testing"
)

// The ranking needs several patches. One player scores all the time, and two others begin late.
func TestBusyRanking(t *testing.T) {
	const members = 45_000
	withSite(t, 1, func(s *site) {
		var fill strings.Builder
		for i := range members {
			if i%1000 == 0 {
				fill.WriteString(";zadd rank")
			}
			fmt.Fprint(&fill, " 100 p", i)
		}
		s.do(fill.String())
		window := s.window("flushdb")
		s.do("zincrby rank 1 p0")
		s.onRequest("DUMP", func() error { return s.send(0, "zadd rank 1 p1").Err() })
		s.undo(6, window, "repairs 1 key", `leave "rank"`)
		s.do("zincrby rank 2 p2")
		s.onRequest("EVAL", func() error { return s.send(0, "zincrby rank 1 p0").Err() })
		s.apply(6, "the others are written")
		s.want("zcount rank 100 100; zmscore rank p1 p2", fmt.Sprint(members-3, " [1 2]"))
		s.run(0, "zankv-repair apply --no-confirm undo.txt.undo")
		s.want("zcard rank", "3")
	})
}
