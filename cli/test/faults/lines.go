package faults

import "time"

// Block stops or restores the connections that the node's machine makes to another's. Those in the other direction
// go on.
func (n *Node) Block(to *Node, blocked bool) {
	n.c.Logf("the line from %s to %s is cut: %t", n, to, blocked)
	n.machine.Block(to.machine, blocked)
}

// CutOff stops or restores all connections between the node's machine and those of the other nodes. Clients and etcd
// still reach it.
func (n *Node) CutOff(cut bool) {
	for _, other := range n.c.Nodes {
		if other != n {
			n.Block(other, cut)
			other.Block(n, cut)
		}
	}
}

// SetLines sets the round trip, and the share of lost packets, between the node's machine and those of the other nodes.
func (n *Node) SetLines(roundTrip time.Duration, loss float64) {
	n.c.Logf("the lines of %s take %v, and lose %g", n, roundTrip, loss)
	for _, other := range n.c.Nodes {
		if other != n {
			n.c.Network.Delay(n.machine, other.machine, roundTrip/2)
			n.c.Network.Lose(n.machine, other.machine, loss)
		}
	}
}

// LoseEtcd stops or restores the connection to etcd of the node's running process.
func (n *Node) LoseEtcd(lost bool) {
	n.c.Logf("%s has lost etcd: %t", n, lost)
	n.process.etcd.isolate(lost || n.isolated)
}

// LeadTo makes new connections to the node's addresses reach another node, as an old record in DNS does, and breaks
// the node's connections. With the node itself, the record is right again, and no connection breaks.
func (n *Node) LeadTo(other *Node) {
	n.c.Logf("the addresses of %s lead to %s of %s", n, other, other.c.opts.ID)
	for port := range clusterPort + 1 {
		n.c.Network.Redirect(address(n.firstPort+port), address(other.firstPort+port))
	}
	if other != n {
		n.process.host.Reset()
	}
}

// LoseEtcd stops or restores the connection to etcd of the driver's running process.
func (d *Driver) LoseEtcd(lost bool) { d.process.etcd.isolate(lost) }

// Isolate cuts the driver's running process off from all other machines and from etcd, or connects it again.
func (d *Driver) Isolate(isolated bool) {
	d.process.host.Isolate(isolated)
	d.LoseEtcd(isolated)
}
