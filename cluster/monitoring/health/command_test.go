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

func TestLongScriptIsNamedOnlyToReaders(t *testing.T) {
	for _, mayRead := range []bool{false, true} {
		var w Watch
		p := picture(0)
		p.Replicas[0].Long = LongCommand{Name: "fcall", Script: "payroll", Took: 3 * time.Second}
		f := w.Judge(p).For(func(string) bool { return mayRead }).Findings[0]
		if strings.Contains(f.Reason, `FCALL of the script "payroll"`) != mayRead ||
			strings.Contains(f.Reason+f.Action, "payroll") != mayRead {
			t.Errorf("with the right to read %v: %+v", mayRead, f)
		}
	}
}
