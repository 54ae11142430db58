package health

import (
	"fmt"
	"time"

	"github.com/zankv/zankv/cdc/base/bytesize"
)

// Findings about a disk that hangs, and about a log that the disk has damaged or has no room for.
const (
	DiskHung     Code = "disk-hung"
	DiskSlow     Code = "disk-slow"
	RetentionCut Code = "retention-cut"
	LogDamaged   Code = "log-damaged"
)

// Pace says how well the data folder's disk answers.
type Pace struct {
	// Hung names an operation that is overdue, or is empty. Since is when it began.
	Hung  string
	Since time.Time
	// Slow means that operations were overdue again and again, so that the node avoids leading.
	Slow bool
}

func (d *Pace) conditions(p *Picture) []Finding {
	switch {
	case d.Hung != "":
		return []Finding{{Code: DiskHung, Severity: Critical, Node: p.Node, Since: d.Since,
			Reason: fmt.Sprintf("the disk of %s doesn't answer: %s hangs", p.node(p.Node), d.Hung),
			Action: "check the disk of data_dir (dmesg, iostat -x). Other nodes take over where they have a " +
				"majority. The node catches up by itself when the disk answers"}}
	case d.Slow:
		return []Finding{{Code: DiskSlow, Severity: Warning, Node: p.Node,
			Reason: fmt.Sprintf("the disk of %s has stalled for seconds, several times: the node avoids leading", p.node(p.Node)),
			Action: "compare zankv_wal_sync_seconds of the nodes; give data_dir a faster disk, or one of its own"}}
	}
	return nil
}

// retentionCut reports a log that drops entries because the disk is short of space.
func retentionCut(p *Picture) []Finding {
	if p.LogCutTo == 0 {
		return nil
	}
	return []Finding{{Code: RetentionCut, Severity: Warning, Node: p.Node,
		Reason: fmt.Sprintf("the disk of %s has room for only %s of log: older entries are dropped, even if consumers or followers need them",
			p.node(p.Node), bytesize.Text(p.LogCutTo)),
		Action: "free disk space or enlarge the disk, or lower wal_max_disk_bytes. A consumer that lost its " +
			"position gets an error, and reads a snapshot"}}
}

// logDamageShown is how long damage to the log is reported.
const logDamageShown = time.Hour

// logDamage reports damage to old entries of the log.
func logDamage(p *Picture) []Finding {
	if p.LogDamaged == "" || p.Now.Sub(p.LogDamagedAt) > logDamageShown {
		return nil
	}
	return []Finding{{Code: LogDamaged, Severity: Warning, Node: p.Node, Since: p.LogDamagedAt,
		Reason: fmt.Sprintf("%s on %s is damaged: partitions drop their log up to the damage", p.LogDamaged, p.node(p.Node)),
		Action: "check the disk of data_dir (dmesg). The stores aren't affected, and consumers read from other replicas"}}
}
