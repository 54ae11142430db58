package health

import (
	"strings"
	"testing"
	"time"
)

func TestWaitingReadsAreReported(t *testing.T) {
	p := &Picture{Node: 1, ReadsWaiting: 9, ReadLatency: 1501 * time.Microsecond}
	if r := new(Watch).Judge(p); len(r.Findings) != 0 {
		t.Errorf("few reads: %+v", r)
	}
	p.ReadsWaiting = 40
	r := new(Watch).Judge(p)
	if !r.Ready || len(r.Findings) != 1 || r.Findings[0].Code != DiskReads ||
		!strings.Contains(r.Findings[0].Reason, "1.5ms") {
		t.Errorf("many reads: %+v", r)
	}
}
