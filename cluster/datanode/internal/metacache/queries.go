package metacache

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cluster/meta"
)

// GRPCAddress returns the address of a node's gRPC port, or "" if the view lacks the node.
func GRPCAddress(view *meta.View, id meta.NodeID) string {
	node := view.Nodes[id]
	if node == nil {
		return ""
	}
	return net.JoinHostPort(node.BroadcastAddr, strconv.Itoa(node.GRPCPort))
}

// GRPCAddresses returns the addresses of the cluster's running nodes that hold data.
func GRPCAddresses(view *meta.View) []string {
	var all []string
	for id, node := range view.Nodes {
		if node.Live && node.Role == "" {
			all = append(all, GRPCAddress(view, id))
		}
	}
	return all
}

// DatabasesOf returns a bit for each database that a view has of a namespace.
func DatabasesOf(view *meta.View, home string) (bits uint16) {
	for number := 1; number < database.Count; number++ {
		if ns := view.Namespaces[database.Name(home, number)]; ns != nil && ns.Database == number {
			bits |= 1 << number
		}
	}
	return bits
}

// PartitionsNamed returns the partitions of a namespace and its databases in order, or those of all
// namespaces if the name is empty.
func PartitionsNamed(view *meta.View, namespace string) ([]meta.PartitionID, error) {
	var ids []meta.PartitionID
	for name, ns := range view.Namespaces {
		if namespace != "" && name != namespace && database.Home(name, ns.Database) != namespace {
			continue
		}
		for i := range ns.Partitions {
			ids = append(ids, meta.PartitionID{Namespace: name, Number: i})
		}
	}
	if len(ids) == 0 && namespace != "" {
		return nil, fmt.Errorf("no namespace %.80q in this cluster", namespace)
	}
	slices.SortFunc(ids, meta.PartitionID.Compare)
	return ids, nil
}

// StoredNamespace reads a namespace from the metadata store itself. Unlike a view, it misses nothing
// that was stored before the call. The error is meta.ErrNotFound if there is none.
func StoredNamespace(ctx context.Context, store meta.Catalog, name string) (meta.Namespace, error) {
	return store.Update(ctx, name, func(*meta.Namespace) error { return nil })
}

// IsOthers reports whether an address is the HTTP or gRPC port of a live node, and none of self.
func IsOthers(view *meta.View, self *meta.Node, address string) bool {
	host, text, _ := net.SplitHostPort(address) // no node has a malformed one
	port, _ := strconv.Atoi(text)
	has := func(n *meta.Node) bool { return n.BroadcastAddr == host && (n.HTTPPort == port || n.GRPCPort == port) }
	return !has(self) && slices.ContainsFunc(view.LiveNodes(), func(n *meta.NodeView) bool { return has(&n.Node) })
}
