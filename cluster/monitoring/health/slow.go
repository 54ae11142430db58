package health

import (
	"fmt"

	"github.com/zankv/zankv/cluster/monitoring/slowness"
)

// NodeSlow means that a node is much slower than the others. It usually leaves its leaderships to them.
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
	does, action := "and avoids leading", cause.action
	switch {
	case !p.Verdict.Slow:
		does = "but goes on leading, because the previous leader was slow until it handed over"
		action += ". If the node is healthy, its load is too high. If not, restart it, so that others lead"
	case p.Verdict.Spared:
		does = "and avoids leading, except for namespaces whose leader_dcs leave no better node"
	}
	return []Finding{{Code: NodeSlow, Severity: Warning, Node: p.Node,
		Reason: fmt.Sprintf("%s is slow, %s: %s %.1f ms, against %.1f ms on the other nodes",
			p.node(p.Node), does, cause.figure, 1000*p.Lag.Own.Seconds(), 1000*p.Lag.Usual.Seconds()),
		Action: action}}
}

func cutLines(p *Picture) (all []Finding) {
	for _, id := range p.Cut {
		all = append(all, Finding{Code: LineCut, Severity: Warning, Node: id,
			Reason: fmt.Sprintf("%s doesn't answer %s, but answers other nodes", p.node(id), p.node(p.Node)),
			Action: "repair the network between the two raft ports. Until then, stop no other node"})
	}
	return all
}
