package health

import (
	"fmt"

	"github.com/zankv/zankv/cdc/base/bytesize"
)

// DiskSaturated is the finding that a node holds heavy clients back, because its disk is at a limit.
const DiskSaturated Code = "disk-saturated"

const upkeepBound = "rocksdb_opts.rate_bytes_per_sec"

// Saturation is the load of a disk that is at a limit, as in iobudget.Strain. The zero value says that it isn't.
type Saturation struct {
	Operations, Bytes float64
	// ByBound means that the limit is the operator's bound for flushes and compactions, and not the disk's own.
	ByOperations, ByBound bool
}

func diskSaturated(p *Picture) []Finding {
	s, limit, more := p.Saturation, "bytes", "more throughput"
	if s == (Saturation{}) {
		return nil
	} else if s.ByBound {
		return []Finding{{Code: DiskSaturated, Severity: Warning, Node: p.Node,
			Reason: fmt.Sprintf("the flushes and compactions of %s are at the limit of %s, so the heaviest writers "+
				"are slowed down: the node writes %s/s", p.node(p.Node), upkeepBound, bytesize.Text(s.Bytes)),
			Action: "raise or remove " + upkeepBound + " and restart the node, or add nodes"}}
	} else if s.ByOperations {
		limit, more = "operations", "more IOPS or the node more memory"
	}
	return []Finding{{Code: DiskSaturated, Severity: Warning, Node: p.Node,
		Reason: fmt.Sprintf("the disk of %s is at its limit of %s, so the heaviest clients are slowed down: "+
			"it serves %.0f reads and syncs a second, and writes %s/s",
			p.node(p.Node), limit, s.Operations, bytesize.Text(s.Bytes)),
		Action: "give the disk " + more + ", or add nodes"}}
}
