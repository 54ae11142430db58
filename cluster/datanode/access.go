package datanode

import (
	"errors"
	"net"
	"os"
	"path/filepath"

	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cluster/access"
)

// guardedFile marks a data folder whose node lets strangers in only if its configuration says so. Nodes
// with an older folder let everybody in by default, because their clients rely on it.
const guardedFile = "guarded"

// nodeAccess says who may use the node's ports without a password.
type nodeAccess struct {
	*access.Rules
	// open lets everybody do what older versions let them do, which includes gRPC access to namespaces
	// with a password.
	open bool
}

// openAccess reads from the data folder what applies if the options don't say who is allowed.
func (n *Node) openAccess() error {
	allow := n.opts.Allow
	if allow == nil {
		_, err := os.Stat(filepath.Join(n.opts.DataDir, guardedFile))
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
		if n.access.open = err != nil; n.access.open {
			allow = access.Everywhere
			n.opts.Logger.Warn(`anybody who reaches this node's ports can read and write without a password, as before the upgrade: ` +
				`add the networks of your clients to the configuration, as in "allow": ["10.1.0.0/16"], or "allow": "all" if it is to stay so`)
		}
	}
	n.access.Rules = access.New(access.Options{
		Mode:    func() secure.Mode { return n.tlsModes().Nodes },
		Cluster: n.opts.ClusterID, Hosts: n.hosts, Allow: allow, Unguarded: n.access.open, Log: n.opts.Logger.Warn,
	})
	return nil
}

// hosts returns the addresses under which the cluster's nodes registered.
func (n *Node) hosts() (all []string) {
	for _, node := range n.opts.Meta.View().Nodes {
		all = append(all, node.BroadcastAddr)
		if raft, _, _ := net.SplitHostPort(node.RaftAddr); raft != node.BroadcastAddr {
			all = append(all, raft)
		}
	}
	return all
}
