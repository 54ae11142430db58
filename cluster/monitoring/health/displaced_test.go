package health

import (
	"strings"
	"testing"
	"time"
)

func TestDisplacedLeadersAreReportedAfterAWhile(t *testing.T) {
	var w Watch
	p := picture(0)
	p.Displaced = []Displacement{{Namespace: "shop", DCs: []string{"east", "west"}, Led: 2}}
	if r := w.Judge(p); len(r.Findings) > 0 {
		t.Errorf("at first: got %s", found(r))
	}
	p.Now, p.Replicas = p.Now.Add(time.Minute), nil
	const want = "leads 2 of the partitions of shop, whose leaders should be in east, west"
	r := w.Judge(p)
	if len(r.Findings) != 1 || r.Findings[0].Code != LeaderDisplaced || !strings.HasSuffix(r.Findings[0].Reason, want) {
		t.Errorf("got %+v, want %q", r.Findings, want)
	}
}
