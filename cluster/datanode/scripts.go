package datanode

import (
	"fmt"
	"strconv"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cluster/partition"
	"github.com/zankv/zankv/cluster/resp"
)

// glance is resp.Options.Glance. The sections raft and cdc stay empty.
func (n *Node) glance(home *resp.Namespace, section string) (fields []resp.InfoField) {
	switch section {
	case "replication": // a script runs at a leader
		replicas := strconv.Itoa(n.copies.Replicas(nameOf(home)))
		return []resp.InfoField{{Name: "role", Value: "master"}, {Name: "connected_slaves", Value: replicas}}
	case "keyspace":
		var databases [database.Count]struct{ keys, expires int64 }
		n.table.eachOf(home, func(r *partition.Replica) {
			if s, ok := r.Glance(); ok {
				databases[r.Database()].keys += s.Keys
				databases[r.Database()].expires += s.Expiring
			}
		})
		for number, db := range databases {
			if db.keys != 0 {
				value := fmt.Sprintf("keys=%d,expires=%d,avg_ttl=0", db.keys, db.expires)
				fields = append(fields, resp.InfoField{Name: "db" + strconv.Itoa(number), Value: value})
			}
		}
	}
	return fields
}

// olderNodes is resp.Options.OlderNodes.
func (n *Node) olderNodes() bool {
	for _, node := range n.opts.Meta.View().Nodes {
		if !node.SharesLibraries {
			return true
		}
	}
	return false
}
