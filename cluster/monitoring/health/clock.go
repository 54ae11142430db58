package health

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// The findings about clocks.
const (
	ClockOutlier Code = "clock-outlier"
	ClocksDiffer Code = "clocks-differ"
	TimeAhead    Code = "time-ahead"
)

// Clock is the node's system clock, compared with those of the other nodes.
type Clock struct {
	// Outlier means that a majority of the nodes agrees on another time. Disputed means that clocks
	// differ, or that this one has jumped, and that no majority decides.
	Outlier, Disputed bool
	// Offset is how far the clock is ahead of the time that the node uses.
	Offset time.Duration
	// Peers says how far the clock of each node that answers is ahead of this one.
	Peers map[uint64]time.Duration
	// Partitions are those that are led here.
	Partitions []PartitionTime
}

// PartitionTime is the time of a partition.
type PartitionTime struct {
	Namespace, Partition string // Partition is namespace-number
	// Ahead is how far the time for expiry is ahead of the node's, VersionsAhead the clock of versions.
	Ahead, VersionsAhead time.Duration
	// Moving means that a repair has yet to move deadlines.
	Moving bool
}

func (c *Clock) conditions(p *Picture) (all []Finding) {
	if c.Outlier {
		all = append(all, Finding{Code: ClockOutlier, Severity: Warning, Node: p.Node,
			Reason: fmt.Sprintf("the clock of %s is %s the other nodes' clocks", p.node(p.Node), offset(c.Offset)),
			Action: "correct it, and check its time service (chronyc tracking, timedatectl). " +
				"Until then the node uses the others' time, and leads only where no other node can"})
	}
	if c.Disputed {
		all = append(all, Finding{Code: ClocksDiffer, Severity: Warning, Node: p.Node, patience: patienceElection,
			Reason: c.dispute(p),
			Action: "find the wrong clocks and correct them (chronyc tracking, timedatectl), and start the nodes that " +
				"are down. A leader whose time is wrong makes keys expire early or late"})
	}
	for _, t := range c.Partitions {
		f := Finding{Code: TimeAhead, Severity: Critical, Partition: t.Partition,
			Action: "check that the nodes' clocks are right, then run: placedriver ctl namespace repair-time " + t.Namespace}
		switch {
		case t.Ahead > 0:
			f.Reason = fmt.Sprintf("the time of %s is %s that of its leader, %s: no key expires until then",
				t.Partition, offset(t.Ahead), p.node(p.Node))
		case t.Moving:
			f.Reason = fmt.Sprintf("the repair of the time of %s isn't complete: some keys expire too late", t.Partition)
		default:
			continue
		}
		all = append(all, f)
	}
	return all
}

// disputedShown bounds the nodes that a finding names.
const disputedShown = 4

func (c *Clock) dispute(p *Picture) string {
	var parts []string
	if c.Offset != 0 {
		parts = append(parts, offset(c.Offset)+" the time that the node uses")
	}
	for _, id := range slices.Sorted(maps.Keys(c.Peers)) {
		if c.Peers[id].Abs() >= time.Second && len(parts) < disputedShown {
			parts = append(parts, fmt.Sprintf("%s that of %s", offset(-c.Peers[id]), p.node(id)))
		}
	}
	return fmt.Sprintf("no majority of the nodes agrees on the time: the clock of %s is %s",
		p.node(p.Node), strings.Join(parts, ", and "))
}

// offset returns words such as "24h0m0s ahead of".
func offset(ahead time.Duration) string {
	if ahead < 0 {
		return (-ahead).Round(100*time.Millisecond).String() + " behind"
	}
	return ahead.Round(100*time.Millisecond).String() + " ahead of"
}
