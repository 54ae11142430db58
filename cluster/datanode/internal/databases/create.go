package databases

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/client/problem"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/datanode/internal/georep"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/datanode/wallclock"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/admin"
	"github.com/zankv/zankv/cluster/monitoring/panics"
	"github.com/zankv/zankv/cluster/partition"
)

// peerDatabaseWait bounds the creation of a database for another cluster.
const peerDatabaseWait = 20 * time.Second

// Catalog creates databases.
type Catalog struct {
	ID         meta.NodeID
	ClusterID  string
	Table      *replicas.Table
	Peers      *http.Client // for the other nodes' HTTP APIs
	Clock      *wallclock.Guard
	Limits     *command.Limits
	Meta       meta.Store
	Roles      *georep.Roles
	SyncerOnly bool // the role of partitions that were never switched
	// Logger and ScriptHost serve the scripts in a namespace's unused databases.
	Logger     *slog.Logger
	Panics     *panics.Recorder // may be nil
	ScriptHost func(namespace string) partition.ScriptHost
	// Creating admits one creation at a time. Unlike a mutex, it lets a caller give up at its deadline.
	Creating *semaphore.Weighted
}

// Create creates a database of a namespace, unless it exists. It returns when this node serves it.
func (d *Catalog) Create(ctx context.Context, namespace string, number int) error {
	if err := d.Creating.Acquire(ctx, 1); err != nil {
		return err
	}
	defer d.Creating.Release(1)
	home := d.Table.Lookup(namespace)
	if home == nil {
		return fmt.Errorf("namespace %s: %w", namespace, meta.ErrNotFound)
	}
	if err := admin.CreateDatabase(ctx, d.Meta, home.Meta, number); err != nil {
		return err
	}
	return d.Table.Serves(ctx, database.Name(namespace, number))
}

// CreateForPeer is serve.Options.OpenDatabase.
func (d *Catalog) CreateForPeer(ctx context.Context, namespace string, number int) error {
	view, name := d.Meta.View(), database.Name(namespace, number)
	switch home, db := view.Namespaces[namespace], view.Namespaces[name]; {
	case view.Revision == 0:
		return problem.New(problem.Overload, "replay: this node hasn't reached its metadata yet")
	case home == nil:
		return problem.New(problem.Unknown, "replay: cluster %s has no namespace %.80q", d.ClusterID, namespace)
	case home.Deleted():
		return georep.DeletedTarget(&home.Namespace)
	case home.Database != 0:
		return problem.New(problem.Invalid, "replay: namespace %s is a database, and has none of its own", namespace)
	case len(name) > meta.MaxNamespaceName:
		return problem.New(problem.Invalid, "replay: the name of namespace %s is too long for databases", namespace)
	case db != nil && db.Deleted():
		return georep.DeletedTarget(&db.Namespace)
	}
	ctx, cancel := context.WithTimeout(ctx, peerDatabaseWait)
	defer cancel()
	err := d.Create(ctx, namespace, number)
	if err == nil {
		return nil
	}
	kind := problem.Overload // the caller may try again
	if errors.Is(err, meta.ErrExists) || errors.Is(err, admin.ErrLost) {
		kind = problem.Refused
	}
	return problem.New(kind, "replay: cluster %s can't create database %d of %s: %v",
		d.ClusterID, number, namespace, err)
}
