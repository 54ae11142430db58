package health

import (
	"fmt"

	"github.com/zankv/zankv/cdc/base/bytesize"
)

// DiskSaturated is the finding that a node holds heavy clients back, because its disk is at a limit.
const DiskSaturated Code = "disk-saturated"

// Saturation is the load of a disk that is at a limit, as in iobudget.Strain. The zero value says that it isn't.
type Saturation struct {
	Operations, Bytes float64
	ByOperations      bool
}

func diskSaturated(p *Picture) []Finding {
	s, limit, more := p.Saturation, "bytes", "more throughput"
	if s == (Saturation{}) {
		return nil
	} else if s.ByOperations {
		limit, more = "operations", "more IOPS or the node more memory"
	}
	return []Finding{{Code: DiskSaturated, Severity: Warning, Node: p.Node,
		Reason: fmt.Sprintf("the disk of %s is at its limit of %s, so the heaviest clients are slowed down: "+
			"it serves %.0f reads and syncs a second, and writes %s/s",
			p.node(p.Node), limit, s.Operations, bytesize.Text(s.Bytes)),
		Action: "give the disk " + more + ", or add nodes"}}
}
