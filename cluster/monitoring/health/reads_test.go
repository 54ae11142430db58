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

func TestDiskSaturated(t *testing.T) {
	for limit, s := range map[string]Saturation{
		"limit of operations":                      {Operations: 3000, ByOperations: true},
		"limit of bytes":                           {Bytes: 1 << 20},
		"limit of rocksdb_opts.rate_bytes_per_sec": {Operations: 3000, ByOperations: true, ByBound: true},
	} {
		r := new(Watch).Judge(&Picture{Node: 1, Now: time.Now(), Saturation: s})
		if !r.Ready || len(r.Findings) != 1 || r.Findings[0].Code != DiskSaturated ||
			!strings.Contains(r.Findings[0].Reason, limit) {
			t.Errorf("want the %s: %+v", limit, r)
		}
	}
}
