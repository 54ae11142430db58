package health

import (
	"fmt"
	"time"
)

// DiskReads is the finding that reads from the disk limit a node's throughput.
const DiskReads Code = "disk-reads"

// manyWaiting is the mean number of waiting reads from which they are the limit. One partition's background
// work usually stays below it.
const manyWaiting = 10

func diskReads(p *Picture) []Finding {
	if p.ReadsWaiting < manyWaiting {
		return nil
	}
	return []Finding{{Code: DiskReads, Severity: Warning, Node: p.Node,
		Reason: fmt.Sprintf("reads from the disk limit %s: on average %.0f are waiting, for %v each",
			p.node(p.Node), p.ReadsWaiting, p.ReadLatency.Round(10*time.Microsecond)),
		Action: "give the node more memory, give its disk more IOPS, or add nodes"}}
}
