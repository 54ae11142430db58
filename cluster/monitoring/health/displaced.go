package health

import (
	"fmt"
	"strings"
)

// LeaderDisplaced means that a node leads partitions outside the data centres that their namespace names.
const LeaderDisplaced Code = "leader-displaced"

// patienceDisplaced, in election timeouts, gives leaders time to follow a new setting, or to return after a restart.
const patienceDisplaced = 30

// Displacement describes the partitions of a namespace that this node leads, although it is outside leader_dcs.
type Displacement struct {
	Namespace string
	DCs       []string
	Led       int
	// Unplaced is one of them that has no voter in those data centres, or "".
	Unplaced string
}

func displacedLeaders(p *Picture) (all []Finding) {
	for _, d := range p.Displaced {
		f := Finding{Code: LeaderDisplaced, Severity: Warning, Partition: d.Namespace, Node: p.Node,
			patience: patienceDisplaced,
			Reason: fmt.Sprintf("%s leads %d of the partitions of %s, whose leaders should be in %s",
				p.node(p.Node), d.Led, d.Namespace, strings.Join(d.DCs, ", ")),
			Action: "repair what other findings say about the nodes there. The leaders return by themselves, " +
				"at most three minutes after the last fault"}
		if d.Unplaced != "" {
			f.Reason += fmt.Sprintf(": %s has no replica there", d.Unplaced)
			f.Action = fmt.Sprintf("change --leader-dcs, or move a replica there: "+
				"placedriver ctl partition rebuild %s --node %d", d.Unplaced, p.Node)
		}
		all = append(all, f)
	}
	return all
}
