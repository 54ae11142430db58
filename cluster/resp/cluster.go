package resp

import (
	"cmp"
	"crypto/sha1"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/store"
)

// hexID returns a node's id in the form that cluster clients expect: 40 hexadecimal digits, derived
// from the node id alone.
func hexID(id uint64) string {
	sum := sha1.Sum(fmt.Appendf(nil, "zankv node %d", id))
	return hex.EncodeToString(sum[:])
}

// inCluster refuses a command if the namespace can't be used as a cluster.
func inCluster(answer func(*session, *command.Reply, [][]byte)) func(*session, *command.Reply, [][]byte) {
	return func(who *session, r *command.Reply, args [][]byte) {
		if !who.clusterEnabled() {
			r.Error(noClusterMode)
			return
		}
		answer(who, r, args)
	}
}

func clusterSlots(who *session, r *command.Reply, _ [][]byte) {
	type row struct {
		slotSpan
		nodes []member
	}
	var rows []row
	for _, s := range topology(who) {
		// This reply has no flags, so it omits failed replicas. A failed master stays, or its slots would vanish.
		nodes := append([]member{s.master}, slices.DeleteFunc(s.replicas, func(m member) bool { return m.failed })...)
		for _, span := range s.spans {
			rows = append(rows, row{span, nodes})
		}
	}
	slices.SortFunc(rows, func(a, b row) int { return cmp.Compare(a.first, b.first) })
	r.Array(len(rows))
	for _, row := range rows {
		r.Array(2 + len(row.nodes))
		r.Int(int64(row.first))
		r.Int(int64(row.last))
		for _, m := range row.nodes {
			slotNode(r, m.Node)
		}
	}
}

func slotNode(r *command.Reply, n Node) {
	r.Array(4)
	r.BulkString(n.Host)
	r.Int(int64(n.ClusterPort))
	r.BulkString(hexID(n.ID))
	r.Array(0)
}

func clusterShards(who *session, r *command.Reply, _ [][]byte) {
	shards := topology(who)
	r.Array(len(shards))
	for _, s := range shards {
		r.Map(2)
		r.BulkString("slots")
		r.Array(2 * len(s.spans))
		for _, span := range s.spans {
			r.Int(int64(span.first))
			r.Int(int64(span.last))
		}
		r.BulkString("nodes")
		r.Array(1 + len(s.replicas))
		shardNode(r, s.master, "master")
		for _, n := range s.replicas {
			shardNode(r, n, "replica")
		}
	}
}

func shardNode(r *command.Reply, n member, role string) {
	r.Map(7)
	r.BulkString("id")
	r.BulkString(hexID(n.ID))
	r.BulkString("port")
	r.Int(int64(n.ClusterPort))
	r.BulkString("ip")
	r.BulkString(n.Host)
	r.BulkString("endpoint")
	r.BulkString(n.Host)
	r.BulkString("role")
	r.BulkString(role)
	r.BulkString("replication-offset")
	r.Int(0)
	r.BulkString("health")
	if n.failed {
		r.BulkString("fail") // as Redis sends it; its documentation says "failed"
	} else {
		r.BulkString("online")
	}
}

func clusterNodes(who *session, r *command.Reply, _ [][]byte) {
	var text strings.Builder
	for _, s := range topology(who) {
		text.WriteString(nodeLine(who, s.master, "master", "-"))
		for _, span := range s.spans {
			if span.first == span.last {
				fmt.Fprintf(&text, " %d", span.first)
			} else {
				fmt.Fprintf(&text, " %d-%d", span.first, span.last)
			}
		}
		text.WriteByte('\n')
		for _, n := range s.replicas {
			text.WriteString(nodeLine(who, n, "slave", hexID(s.master.ID)) + "\n")
		}
	}
	r.Verbatim(text.String())
}

// nodeLine returns a line of CLUSTER NODES without the slots.
func nodeLine(who *session, n member, role, master string) string {
	flags, link := role, "connected"
	if n.ID == who.srv.opt.NodeID {
		flags = "myself," + flags
	}
	if n.failed {
		flags += ",fail"
	}
	if n.disconnected {
		link = "disconnected"
	}
	return fmt.Sprintf("%s %s:%d@%d %s %s 0 0 1 %s",
		hexID(n.ID), n.Host, n.ClusterPort, n.ClusterPort, flags, master, link)
}

// clusterReplicas answers with the lines that CLUSTER NODES has for the replicas of a node.
func clusterReplicas(who *session, r *command.Reply, args [][]byte) {
	id := string(args[2])
	named := func(n member) bool { return hexID(n.ID) == id }
	for _, s := range topology(who) {
		if named(s.master) {
			r.Array(len(s.replicas))
			for _, n := range s.replicas {
				r.BulkString(nodeLine(who, n, "slave", id))
			}
			return
		}
		if slices.ContainsFunc(s.replicas, named) {
			r.Error("ERR The specified node is not a master")
			return
		}
	}
	r.Error("ERR Unknown node " + id)
}

func clusterMyID(who *session, r *command.Reply, _ [][]byte) {
	r.BulkString(hexID(who.srv.opt.NodeID))
}

// clusterKeySlot also answers in a standalone namespace, because the slot tells a key's partition.
func clusterKeySlot(who *session, r *command.Reply, args [][]byte) {
	if !who.hasSlots() {
		r.Error(noClusterMode)
		return
	}
	r.Int(int64(keySlot(args[2])))
}

func clusterInfo(who *session, r *command.Reply, _ [][]byte) {
	shards := topology(who)
	served, nodes := 0, 0
	for _, s := range shards {
		nodes += 1 + len(s.replicas)
		served += s.served
	}
	state := "ok"
	if served < store.Slots {
		state = "fail"
	}
	r.Verbatim(fmt.Sprintf("cluster_enabled:1\r\ncluster_state:%s\r\ncluster_slots_assigned:%d\r\ncluster_slots_ok:%d\r\n"+
		"cluster_slots_pfail:0\r\ncluster_slots_fail:%d\r\ncluster_known_nodes:%d\r\ncluster_size:%d\r\n"+
		"cluster_current_epoch:1\r\ncluster_my_epoch:1\r\n",
		state, store.Slots, served, store.Slots-served, nodes, len(shards)))
}
