package health

import (
	"testing"
	"time"
)

func TestComparisons(t *testing.T) {
	for _, c := range []struct {
		Comparison
		want []Code
	}{
		{Comparison{Odd: []uint64{2}}, []Code{ReplicaDiffers}},
		{Comparison{Undecided: true}, []Code{ReplicasDisagree}},
		{Comparison{Overdue: true}, []Code{ComparisonOverdue}},
		{Comparison{Missing: "node 3 doesn't answer"}, nil},
	} {
		var w Watch
		var r *Report
		for _, after := range []time.Duration{0, time.Minute} {
			p := picture(after)
			p.Comparisons = []Comparison{c.Comparison}
			r = w.Judge(p)
		}
		if len(r.Findings) != len(c.want) || len(c.want) > 0 && r.Findings[0].Code != c.want[0] || !r.Ready {
			t.Errorf("%+v: found %q, ready %t, want %v", c.Comparison, found(r), r.Ready, c.want)
		}
	}
}
