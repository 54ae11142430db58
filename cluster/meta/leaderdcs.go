package meta

import (
	"fmt"
	"slices"
	"strings"

	"github.com/zankv/zankv/cdc/base/database"
)

// maxLeaderDCs bounds the bytes of Namespace.LeaderDCs.
const maxLeaderDCs = 1024

func (n *Namespace) leaderDCs() []string {
	names := strings.Split(n.LeaderDCs, ",")
	for i := range names {
		names[i] = strings.TrimSpace(names[i])
	}
	return names
}

func (n *Namespace) validateLeaderDCs() error {
	if len(n.LeaderDCs) > maxLeaderDCs || n.LeaderDCs != "" && slices.Contains(n.leaderDCs(), "") {
		return fmt.Errorf("meta: namespace %s: leader_dcs %.80q: want names of data centres, separated by commas, "+
			"in at most %d bytes", n.Name, n.LeaderDCs, maxLeaderDCs)
	}
	return nil
}

// MayLead reports whether a node is in a data centre in which a namespace wants its leaders. A database follows its
// namespace.
func (v *View) MayLead(namespace string, id NodeID) bool {
	ns, node := v.Namespaces[namespace], v.Nodes[id]
	if ns != nil {
		ns = v.Namespaces[database.Home(namespace, ns.Database)]
	}
	return ns == nil || ns.LeaderDCs == "" || node != nil && slices.Contains(ns.leaderDCs(), node.Tags["dc_info"])
}
