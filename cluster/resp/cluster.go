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

// slotSpan is a range of slots, both ends included.
type slotSpan struct{ first, last int }

// shard is a node with the slots that it leads and the nodes that hold replicas of them.
type shard struct {
	leader Node
	spans  []slotSpan
	// only nodes that lead nothing: clients treat a node as either a master or a replica
	replicas []Node
}

// topology describes the namespace as a Redis Cluster: one shard per leading node, ordered by slot.
func topology(who *session) []*shard {
	if who.ns == nil { // like any other database but 0, an unused one has no cluster port
		return nil
	}
	var shards []*shard
	byID := make(map[uint64]*shard)
	for p := range who.ns.Partitions {
		leader, ok := who.srv.backend.Leader(who.ns, p)
		if !ok || leader.ClusterPort == 0 {
			continue
		}
		s := byID[leader.ID]
		if s == nil {
			s = &shard{leader: leader}
			byID[leader.ID] = s
			shards = append(shards, s)
		}
		s.add(slotRange(who.ns, p))
	}
	addReplicas(who, byID)
	return shards
}

func (s *shard) add(first, last int) {
	if first > last {
		return
	}
	if n := len(s.spans); n > 0 && s.spans[n-1].last+1 == first {
		s.spans[n-1].last = last
		return
	}
	s.spans = append(s.spans, slotSpan{first, last})
}

func addReplicas(who *session, byID map[uint64]*shard) {
	placed := make(map[uint64]bool)
	for p := range who.ns.Partitions {
		leader, _ := who.srv.backend.Leader(who.ns, p)
		s := byID[leader.ID]
		if s == nil {
			continue
		}
		for _, n := range who.srv.backend.Replicas(who.ns, p) {
			if byID[n.ID] == nil && !placed[n.ID] && n.ClusterPort != 0 {
				placed[n.ID] = true
				s.replicas = append(s.replicas, n)
			}
		}
	}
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
		*shard
	}
	var rows []row
	for _, s := range topology(who) {
		for _, span := range s.spans {
			rows = append(rows, row{span, s})
		}
	}
	slices.SortFunc(rows, func(a, b row) int { return cmp.Compare(a.first, b.first) })
	r.Array(len(rows))
	for _, row := range rows {
		r.Array(3 + len(row.replicas))
		r.Int(int64(row.first))
		r.Int(int64(row.last))
		slotNode(r, row.leader)
		for _, n := range row.replicas {
			slotNode(r, n)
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
		shardNode(r, s.leader, "master")
		for _, n := range s.replicas {
			shardNode(r, n, "replica")
		}
	}
}

func shardNode(r *command.Reply, n Node, role string) {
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
	r.BulkString("online")
}

func clusterNodes(who *session, r *command.Reply, _ [][]byte) {
	var text strings.Builder
	for _, s := range topology(who) {
		text.WriteString(nodeLine(who, s.leader, "master", "-"))
		for _, span := range s.spans {
			if span.first == span.last {
				fmt.Fprintf(&text, " %d", span.first)
			} else {
				fmt.Fprintf(&text, " %d-%d", span.first, span.last)
			}
		}
		text.WriteByte('\n')
		for _, n := range s.replicas {
			text.WriteString(nodeLine(who, n, "slave", hexID(s.leader.ID)) + "\n")
		}
	}
	r.Verbatim(text.String())
}

// nodeLine returns a line of CLUSTER NODES without the slots.
func nodeLine(who *session, n Node, role, master string) string {
	if n.ID == who.srv.opt.NodeID {
		role = "myself," + role
	}
	return fmt.Sprintf("%s %s:%d@%d %s %s 0 0 1 connected",
		hexID(n.ID), n.Host, n.ClusterPort, n.ClusterPort, role, master)
}

// clusterReplicas answers with the lines that CLUSTER NODES has for the replicas of a node.
func clusterReplicas(who *session, r *command.Reply, args [][]byte) {
	id := string(args[2])
	named := func(n Node) bool { return hexID(n.ID) == id }
	for _, s := range topology(who) {
		if named(s.leader) {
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

func clusterKeySlot(_ *session, r *command.Reply, args [][]byte) {
	r.Int(int64(keySlot(args[2])))
}

func clusterInfo(who *session, r *command.Reply, _ [][]byte) {
	shards := topology(who)
	covered, nodes := 0, 0
	for _, s := range shards {
		nodes += 1 + len(s.replicas)
		for _, span := range s.spans {
			covered += span.last - span.first + 1
		}
	}
	state := "ok"
	if covered < store.Slots {
		state = "fail"
	}
	r.Verbatim(fmt.Sprintf("cluster_enabled:1\r\ncluster_state:%s\r\ncluster_slots_assigned:%d\r\ncluster_slots_ok:%d\r\n"+
		"cluster_slots_pfail:0\r\ncluster_slots_fail:%d\r\ncluster_known_nodes:%d\r\ncluster_size:%d\r\n"+
		"cluster_current_epoch:1\r\ncluster_my_epoch:1\r\n",
		state, store.Slots, covered, store.Slots-covered, nodes, len(shards)))
}
