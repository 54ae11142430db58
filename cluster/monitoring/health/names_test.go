package health

import (
	"strings"
	"testing"
	"time"
)

func TestUnresolvedNames(t *testing.T) {
	var w Watch
	p := picture(0)
	p.Unresolved = []string{"kv1", "kv2", "kv3", "kv4", "kv5"}
	if r := w.Judge(p); len(r.Findings) > 0 {
		t.Errorf("after one failed lookup: %+v", r)
	}
	p.Now = p.Now.Add(5 * time.Second)
	r := w.Judge(p)
	if len(r.Findings) != 1 || r.Findings[0].Code != NamesUnresolved || !r.Ready || r.Healthy() ||
		!strings.Contains(r.Findings[0].Reason, "kv1, kv2, kv3 and 2 more") {
		t.Errorf("got %+v", r)
	}
}
