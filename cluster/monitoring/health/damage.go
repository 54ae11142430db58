package health

import (
	"fmt"
	"path/filepath"

	"github.com/zankv/zankv/cdc/base/redact"
)

// The codes about damaged stores.
const (
	// ReplicaDamaged: the replica is being rebuilt from the others.
	ReplicaDamaged Code = "replica-damaged"
	// RebuildStuck: a damaged replica isn't rebuilt without an operator.
	RebuildStuck Code = "rebuild-stuck"
)

// Obstacle says why a damaged replica isn't rebuilt.
type Obstacle uint8

// The obstacles.
const (
	NoObstacle Obstacle = iota
	// LastCopy: there is no other replica, or the operator wants this one kept.
	LastCopy
	// NoSource: no other replica leads.
	NoSource
	// TooOften: the replica has had too many copies within a day.
	TooOften
	// Refused: the node can't write to the replica's directory, or has lost its votes as well.
	Refused
)

// Damaged is a replica on this node whose store is damaged or lost.
type Damaged struct {
	Partition, Dir string
	Reason         string
	Serving        bool // it answers what it can read
	Obstacle       Obstacle
}

// Low reports whether less than the reserve is free.
func (d *Disk) Low() bool { return d.Free < d.LowBelow() }

func damagedReplicas(p *Picture) (all []Finding) {
	for _, d := range p.Damaged {
		state := "doesn't serve"
		if d.Serving {
			state = "serves what it can read"
		}
		replica := fmt.Sprintf("the replica of %s on %s", d.Partition, p.node(p.Node))
		damaged := fmt.Sprintf("%s is damaged and %s: ", replica, state)
		all = append(all, Finding{Code: ReplicaDamaged, Severity: Warning, Fails: true,
			Partition: d.Partition, Node: p.Node,
			Reason: damaged + redact.Data(d.Reason), withData: damaged + d.Reason,
			Action: "check the node's disk (dmesg, smartctl). If another replica is healthy, this one is rebuilt " +
				"from it; that needs space for a second copy"})
		if d.Obstacle == NoObstacle {
			continue
		}
		f := Finding{Code: RebuildStuck, Severity: Critical, Partition: d.Partition, Node: p.Node}
		f.Reason, f.Action = d.obstacle()
		f.Reason = replica + " isn't rebuilt: " + f.Reason
		if d.Obstacle == NoSource {
			f.patience = patienceElection
		}
		all = append(all, f)
	}
	return all
}

func (d *Damaged) obstacle() (reason, action string) {
	switch d.Obstacle {
	case LastCopy:
		return "it is the only one, or the file keep-damaged says to keep it",
			"its files are kept. Put back what is missing and restart the node, or restore the namespace from a " +
				"backup or another cluster. The manual on disks has the steps"
	case NoSource:
		return "no other replica leads, so they are down or damaged too",
			"start the other nodes; this replica's files are kept. If all replicas are damaged, create " +
				filepath.Join(d.Dir, "keep-damaged") + " to serve what can be read, and restore from a backup"
	case TooOften:
		return "its disk has failed repeatedly",
			"replace the disk or the node. To try again at once, remove " + filepath.Join(d.Dir, "rebuilds")
	}
	return "the node can't prepare " + d.Dir + " for a copy", "the node's log says why, and what to do"
}
