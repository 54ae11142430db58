package health

import (
	"fmt"

	"github.com/zankv/zankv/cluster/monitoring/slowness"
)

// NodeSlow means that a node is much slower than the others, and leaves its leaderships to them.
const NodeSlow Code = "node-slow"

// LineCut means that two running nodes don't reach each other. While a third one leads, nothing else shows that.
const LineCut Code = "line-cut"

var slowCauses = map[slowness.Cause]struct{ figure, action string }{
	slowness.Disk: {"a write to its disk takes", "check the disk of data_dir and its limits (iostat -x)"},
	slowness.CPU:  {"it waits for a CPU for", "check its machine's load, CPU limit and swap (top)"},
	slowness.Network: {"a round trip to a majority takes", "check its network for delay and loss (ping). If it is " +
		"just far away, name the other data centres: placedriver ctl namespace set NAME --leader-dcs DC,DC"},
}

func slowNode(p *Picture) []Finding {
	cause, lags := slowCauses[p.Lag.Cause]
	if !lags {
		return nil
	}
	return []Finding{{Code: NodeSlow, Severity: Warning, Node: p.Node,
		Reason: fmt.Sprintf("%s is slow, and avoids leading: %s %.1f ms, against %.1f ms on the other nodes",
			p.node(p.Node), cause.figure, 1000*p.Lag.Own.Seconds(), 1000*p.Lag.Usual.Seconds()),
		Action: cause.action}}
}

func cutLines(p *Picture) (all []Finding) {
	for _, id := range p.Cut {
		all = append(all, Finding{Code: LineCut, Severity: Warning, Node: id,
			Reason: fmt.Sprintf("%s doesn't answer %s, but answers other nodes", p.node(id), p.node(p.Node)),
			Action: "repair the network between the two raft ports. Until then, stop no other node"})
	}
	return all
}
