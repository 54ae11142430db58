package health

import (
	"fmt"
	"slices"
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

// diskSpace reports a lack of space. A node has each finding once, even if both of its disks have the cause.
func diskSpace(p *Picture) []Finding {
	all := p.Disk.conditions(p)
	for _, f := range p.LogDisk.conditions(p) {
		if !slices.ContainsFunc(all, func(other Finding) bool { return other.Code == f.Code }) {
			all = append(all, f)
		}
	}
	return all
}

func (d *Disk) conditions(p *Picture) []Finding {
	f := Finding{Code: DiskLow, Severity: Warning, Node: p.Node,
		Reason: fmt.Sprintf("%s of %s are free on the disk of %s, directory %s",
			bytesize.Text(d.Free), bytesize.Text(d.Size), p.node(p.Node), d.Folder),
		Action: "free space, enlarge the disk or delete keys. The log gives up its space by itself before writes " +
			"are refused"}
	switch {
	case d.WritesNeed > 0:
		f.Code, f.Severity = DiskFull, Critical
		f.Reason += ": clients can read and delete, but not write until " + bytesize.Text(d.WritesNeed) + " are free"
	case d.Unreadable:
		f.Code, f.Fails = NotChecked, true
		f.Reason = "the free space of " + p.node(p.Node) + " is not checked: its file system doesn't tell it"
		f.Action = "check that data_dir and its wal exist and are mounted, and check their disks (dmesg)"
	case d.Refused.Bytes > 0:
		f.Reason += fmt.Sprintf(": a copy of %s needs %s, and the log can't free enough",
			d.Refused.Partition, bytesize.Text(d.Refused.Bytes))
		f.Action = "free space or enlarge the disk. The copy then begins by itself"
	case d.Size == 0 || !d.Low():
		return nil
	}
	return []Finding{f}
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
