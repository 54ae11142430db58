package health

import (
	"fmt"
	"time"

	"github.com/zankv/zankv/cdc/base/redact"
)

// The findings of comparing replicas.
const (
	ReplicaDiffers    Code = "replica-differs"
	ReplicasDisagree  Code = "replicas-disagree"
	ComparisonOverdue Code = "comparison-overdue"
)

// Comparison is the result of comparing the replicas of a partition.
type Comparison struct {
	Partition string
	// Odd lists the nodes whose replicas differ from the majority. Undecided means that replicas
	// differ, and none is known to be right everywhere.
	Odd       []uint64
	Undecided bool
	// Compared is the end of the last complete comparison. Missing says why a later one was
	// incomplete.
	Compared time.Time
	Overdue  bool
	Missing  string
}

func (c *Comparison) conditions(p *Picture) (all []Finding) {
	missing := ""
	if c.Missing != "" {
		missing = "; " + redact.Data(c.Missing)
	}
	compare := "placedriver ctl partition compare " + c.Partition
	for _, node := range c.Odd {
		all = append(all, Finding{
			Code: ReplicaDiffers, Severity: Critical, Partition: c.Partition, Node: node,
			Reason: fmt.Sprintf("the replica of %s on %s differs from the others", c.Partition, p.node(node)),
			Action: "it is rebuilt after the comparison, if another one is right everywhere. Check that node's " +
				"memory and disk; placedriver ctl partition compared names the key",
		})
	}
	if c.Undecided {
		all = append(all, Finding{
			Code: ReplicasDisagree, Severity: Critical, Partition: c.Partition,
			Reason: fmt.Sprintf("the replicas of %s differ, and no majority decides%s", c.Partition, missing),
			Action: "start the replicas that are down. If all are up, " + compare + " names the key: " +
				"write it again, or repeat the command with --keep and the node whose replica is right",
		})
	}
	if c.Overdue {
		last := "have never been compared completely"
		if !c.Compared.IsZero() {
			last = "were last compared at " + c.Compared.UTC().Format(time.RFC3339)
		}
		all = append(all, Finding{
			Code: ComparisonOverdue, Severity: Warning, Partition: c.Partition, patience: patienceBehind,
			Reason: fmt.Sprintf("the replicas of %s %s%s", c.Partition, last, missing),
			Action: "start or upgrade the nodes that hold it, and run " + compare + ". " +
				"If the data is too large for the pace, raise scrub_bytes_per_second or scrub_seconds",
		})
	}
	return all
}
