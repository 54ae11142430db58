package health

import (
	"strings"
	"testing"
	"time"
)

func TestLongCommandIsNamed(t *testing.T) {
	var w Watch
	p := picture(0)
	p.Replicas[0].Long = LongCommand{Name: "zremrangebyscore", Key: "window", Took: 3 * time.Second, Running: true}
	r := w.Judge(p).For(func(string) bool { return true })
	if len(r.Findings) != 1 || r.Findings[0].Code != SlowCommand || !r.Ready ||
		!strings.Contains(r.Findings[0].Reason, `ZREMRANGEBYSCORE on the key "window"`) {
		t.Errorf("got %+v", r)
	}
}
