package datanode

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/client/problem"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/admin"
)

// peerDatabaseWait bounds the creation of a database for another cluster.
const peerDatabaseWait = 20 * time.Second

// openDatabase creates a database of a namespace, unless it exists. It returns when this node serves it.
func (n *Node) openDatabase(ctx context.Context, namespace string, number int) error {
	n.databases.Lock()
	defer n.databases.Unlock()
	home := n.table.lookup(namespace)
	if home == nil {
		return fmt.Errorf("namespace %s: %w", namespace, meta.ErrNotFound)
	}
	if err := admin.CreateDatabase(ctx, n.opts.Meta, home.meta, number); err != nil {
		return err
	}
	return n.Serves(ctx, database.Name(namespace, number))
}

// openDatabaseForPeer is serve.Options.OpenDatabase.
func (n *Node) openDatabaseForPeer(ctx context.Context, namespace string, number int) error {
	view, name := n.opts.Meta.View(), database.Name(namespace, number)
	switch home, db := view.Namespaces[namespace], view.Namespaces[name]; {
	case view.Revision == 0:
		return problem.New(problem.Overload, "replay: this node hasn't reached its metadata yet")
	case home == nil:
		return problem.New(problem.Unknown, "replay: cluster %s has no namespace %.80q", n.opts.ClusterID, namespace)
	case home.Deleted():
		return deletedTarget(&home.Namespace)
	case home.Database != 0:
		return problem.New(problem.Invalid, "replay: namespace %s is a database, and has none of its own", namespace)
	case len(name) > meta.MaxNamespaceName:
		return problem.New(problem.Invalid, "replay: the name of namespace %s is too long for databases", namespace)
	case db != nil && db.Deleted():
		return deletedTarget(&db.Namespace)
	}
	ctx, cancel := context.WithTimeout(ctx, peerDatabaseWait)
	defer cancel()
	err := n.openDatabase(ctx, namespace, number)
	if err == nil {
		return nil
	}
	kind := problem.Overload // the caller may try again
	if errors.Is(err, meta.ErrExists) || errors.Is(err, admin.ErrLost) {
		kind = problem.Refused
	}
	return problem.New(kind, "replay: cluster %s can't create database %d of %s: %v",
		n.opts.ClusterID, number, namespace, err)
}
