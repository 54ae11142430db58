package datanode

import (
	"errors"
	"net"
	"net/http"
	"os"
	"path/filepath"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cluster/auth/access"
)

// openAccess reads from the data folder what applies if the options don't say who is allowed.
func (n *Node) openAccess() error {
	unguarded := false
	if n.opts.Allow == nil {
		_, err := os.Stat(filepath.Join(n.opts.DataDir, guardedFile))
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
		if unguarded = err != nil; unguarded {
			n.opts.Logger.Warn(`anybody who reaches this node's ports can read and write without a password, as before the upgrade: ` +
				`add the networks of your clients to the configuration, as in "allow": ["10.1.0.0/16"], or "allow": "all" if it is to stay so`)
		}
	}
	n.access = access.New(access.Options{
		Mode:    func() secure.Mode { return n.tlsModes().Nodes },
		Cluster: n.opts.ClusterID, Hosts: n.hosts, Allow: n.opts.Allow, Unguarded: unguarded, Log: n.opts.Logger.Warn,
		Token: n.opts.OperatorToken, Passwords: n.passwords, Audit: n.audit,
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

// guarded returns what the rules need to know of a namespace, which may not exist.
func (n *Node) guarded(name string) access.Namespace {
	if ns := n.table.lookup(name); ns != nil {
		return n.guardedOf(ns)
	}
	return access.Namespace{Name: name}
}

func (n *Node) guardedOf(ns *namespace) access.Namespace {
	home := database.Home(ns.config.Name, ns.config.Database)
	user := func(name string) access.User {
		if of := n.table.lookup(home); of != nil && of.config.Users[name] != nil {
			return of.config.Users[name]
		}
		return nil
	}
	return access.Namespace{Name: ns.config.Name, Password: ns.config.Password, Home: home, User: user}
}

func (n *Node) passwords() []string { return n.opts.Meta.View().Passwords() }

// mayRead returns an error if the sender of a request may not see a namespace's keys.
func (n *Node) mayRead(req *http.Request, ns *namespace) error {
	return n.access.MayRead(n.opts.Advertise, req, n.guardedOf(ns))
}
