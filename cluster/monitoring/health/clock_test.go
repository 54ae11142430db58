package health

import (
	"strings"
	"testing"
	"time"
)

func TestClockFindings(t *testing.T) {
	const day = 24 * time.Hour
	partition := func(t PartitionTime) Clock {
		t.Namespace, t.Partition = "default", "default-0"
		return Clock{Partitions: []PartitionTime{t}}
	}
	for _, c := range []struct {
		clock Clock
		code  Code
		says  string
	}{
		{Clock{Outlier: true, Offset: -day}, ClockOutlier, "the clock of node 1 is 24h0m0s behind"},
		{Clock{Disputed: true, Peers: map[uint64]time.Duration{2: -day}}, ClocksDiffer, "24h0m0s ahead of that of node 2"},
		{Clock{Disputed: true, Offset: day}, ClocksDiffer, "24h0m0s ahead of the time that the node uses"},
		{partition(PartitionTime{Ahead: day}), TimeAhead, "the time of default-0 is 24h0m0s ahead"},
		{partition(PartitionTime{Moving: true}), TimeAhead, "isn't complete"},
		{partition(PartitionTime{VersionsAhead: day}), "", ""},
	} {
		var w Watch
		var r *Report
		for _, after := range []time.Duration{0, 5 * time.Second} {
			p := picture(after)
			p.Clock = c.clock
			r = w.Judge(p)
		}
		if c.code == "" && len(r.Findings) == 0 {
			continue
		}
		if len(r.Findings) != 1 || r.Findings[0].Code != c.code || !strings.Contains(r.Findings[0].Reason, c.says) {
			t.Errorf("%+v: got %+v, want %q with %q", c.clock, r.Findings, c.code, c.says)
		}
	}
}
