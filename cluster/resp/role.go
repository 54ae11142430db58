package resp

import (
	"slices"
	"strconv"

	"github.com/zankv/zankv/cluster/command"
)

// Partitions replicate, not nodes. But clients ask for a node's role to learn whether they may write to it. So
// a node is a replica only on a port that doesn't forward, and only while it leads no partition, or in a standby
// (see standby.go), or without a quorum. Load balancers check the role too.
// INFO, ROLE and HELLO all take their answer from masterOf.

// masterOf returns the node that this one is a replica of, in the eyes of a client. It returns false if this
// node is a master. On a cluster port the answer is that of CLUSTER NODES.
func masterOf(who *session) (master Node, replica bool) {
	if master, replica = standbyMaster(who); replica {
		return master, true
	}
	if lacks := who.srv.opt.LacksQuorum; lacks != nil && who.home != nil && who.kind != ClusterPort &&
		lacks(who.home.Name) {
		return Node{Host: unknownHost}, true
	}
	if who.home == nil || who.home.Forward && who.kind != ClusterPort {
		return Node{}, false
	}
	self := func(n Node) bool { return n.ID == who.srv.opt.NodeID }
	ns := who.ns
	if ns == nil || ns.standIn != nil { // an unused database has no leaders
		ns = who.home
	}
	for p := range ns.Partitions {
		switch leader, ok := who.srv.lastLeader(ns, p); {
		case !ok:
		case self(leader):
			return Node{}, false
		case !replica && slices.ContainsFunc(who.srv.backend.Replicas(ns, p), self):
			master, replica = leader, true
		}
	}
	return master, replica
}

// port returns the node's port of a kind.
func (n Node) port(kind PortKind) int {
	switch kind {
	case ClusterPort:
		return n.ClusterPort
	case NamespacePort:
		return n.NamespacePort
	}
	return n.RedisPort
}

// role answers ROLE. It lists no replicas, and its offset is 0.
func role(who *session, r *command.Reply, _ [][]byte) {
	master, replica := masterOf(who)
	if !replica {
		r.Array(3)
		r.BulkString("master")
		r.Int(0)
		r.Array(0)
		return
	}
	r.Array(5)
	r.BulkString("slave")
	r.BulkString(master.Host)
	r.Int(int64(master.port(who.kind)))
	if who.srv.contact.Unreachable()[master.ID] {
		r.BulkString("connect")
	} else {
		r.BulkString("connected")
	}
	r.Int(0)
}

// infoRole returns the first lines of INFO replication.
func infoRole(who *session) []InfoField {
	master, replica := masterOf(who)
	if !replica {
		return []InfoField{{"role", "master"}}
	}
	fields := []InfoField{
		{"role", "slave"}, {"master_host", master.Host}, {"master_port", strconv.Itoa(master.port(who.kind))},
	}
	if master.Host != unknownHost && !who.srv.contact.Unreachable()[master.ID] {
		return append(fields, InfoField{"master_link_status", "up"}, InfoField{"master_last_io_seconds_ago", "0"},
			InfoField{"master_sync_in_progress", "0"})
	}
	down := who.srv.outages.length(who.home.Name, who.srv.now())
	return append(fields, InfoField{"master_link_status", "down"}, InfoField{"master_last_io_seconds_ago", "-1"},
		InfoField{"master_sync_in_progress", "0"},
		InfoField{"master_link_down_since_seconds", strconv.Itoa(int(down.Seconds()))})
}

// helloRole returns the role in HELLO's words.
func helloRole(who *session) string {
	if _, replica := masterOf(who); replica {
		return "replica"
	}
	return "master"
}
