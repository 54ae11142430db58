package health

import (
	"fmt"
	"strings"
)

const (
	// LeaderUnreachable means that a node refuses commands, because it can't forward them to a leader.
	LeaderUnreachable Code = "leader-unreachable"
	// PortBlocked means that a node answers another one on some ports, but not on all.
	PortBlocked Code = "port-blocked"
)

// Reach has the ports of other nodes that don't answer this one. All of them have been silent for a while, so their
// findings need no patience.
type Reach struct {
	// Refusing has the ports that keep this node from forwarding commands, by namespace.
	Refusing map[string][]Port
	// Blocked has a list of silent ports for each node that answers on another port.
	Blocked [][]Port
	// StepsAside means that clients should leave this node.
	StepsAside bool
}

// Port is a port of another node.
type Port struct {
	Node              uint64
	Protocol, Address string
}

func describePorts(ports []Port) string {
	var all []string
	for _, p := range ports {
		all = append(all, fmt.Sprintf("the %s port of node %d (%s)", p.Protocol, p.Node, p.Address))
	}
	return strings.Join(all, " or ")
}

func (r *Reach) conditions(p *Picture) (all []Finding) {
	const action = "open the port in the firewalls between these nodes. They reconnect by themselves"
	for namespace, ports := range r.Refusing {
		all = append(all, Finding{Code: LeaderUnreachable, Severity: Critical, Partition: namespace, Node: p.Node,
			Reason: fmt.Sprintf("%s refuses commands of namespace %s, because it can't reach %s",
				p.node(p.Node), namespace, describePorts(ports)),
			Action: "if the other node runs, " + action})
	}
	for _, ports := range r.Blocked {
		all = append(all, Finding{Code: PortBlocked, Severity: Warning, Fails: true, Node: ports[0].Node,
			Reason: fmt.Sprintf("%s can't reach %s, although that node answers on another port",
				p.node(p.Node), describePorts(ports)),
			Action: action})
	}
	return all
}
