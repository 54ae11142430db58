package databases

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/datanode/internal/metacache"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/partition"
	"github.com/zankv/zankv/cluster/resp"
	"github.com/zankv/zankv/cluster/store"
)

// unused implements resp.Unused.
type unused struct {
	catalog  *Catalog
	empty    partition.Empty
	absences sync.Map // *absence by the database's name
}

// NewUnused returns a resp.Unused with no memory of earlier questions.
func (d *Catalog) NewUnused() resp.Unused {
	u := &unused{catalog: d}
	u.empty.Limits, u.empty.Logger, u.empty.Panics = d.Limits, d.Logger, d.Panics
	return u
}

// absence lets all clients that wait at the same time share one question to the metadata store.
type absence struct {
	begun atomic.Uint64 // number of the latest question
	turn  chan struct{} // full while a question is asked; guards the fields below
	// answered is the number of the latest question with an answer.
	answered uint64
	absent   bool
	// away is when the metadata store last failed to answer in time.
	away time.Time
}

// awayFor is how long the other nodes are asked first after that.
const awayFor = 10 * time.Second

// Absent implements resp.Unused. The node's view may be behind, so it asks the metadata store, or
// the other nodes if the store is away.
func (u *unused) Absent(ctx context.Context, home string, number int) (bool, error) {
	name, view := database.Name(home, number), u.catalog.Meta.View()
	ns := view.Namespaces[home]
	if ns == nil || ns.Deleted() || view.Namespaces[name] != nil || isLost(view, name) {
		return false, nil
	}
	stored, _ := u.absences.LoadOrStore(name, &absence{turn: make(chan struct{}, 1)})
	a := stored.(*absence)
	earlier := a.begun.Load()
	select {
	case a.turn <- struct{}{}:
		defer func() { <-a.turn }()
	case <-ctx.Done():
		return false, ctx.Err()
	}
	if a.answered <= earlier {
		question := a.begun.Add(1)
		absent, err := u.ask(ctx, a, &ns.Namespace, number)
		if err != nil {
			return false, err
		}
		a.answered, a.absent = question, absent
	}
	return a.absent, nil
}

// ask asks one question. If the nodes can't tell, the store gets all of ctx's time.
func (u *unused) ask(ctx context.Context, a *absence, home *meta.Namespace, number int) (absent bool, err error) {
	inStore := func(ctx context.Context) (bool, error) {
		_, err := metacache.StoredNamespace(ctx, u.catalog.Meta, database.Name(home.Name, number))
		if errors.Is(err, meta.ErrNotFound) {
			return true, nil
		}
		return false, err
	}
	if time.Since(a.away) > awayFor {
		soon, cancel := context.WithTimeout(ctx, AbsenceWait)
		defer cancel()
		if absent, err = inStore(soon); err == nil {
			return absent, nil
		}
		a.away = time.Now()
	}
	absent, silent := u.absentAtNodes(ctx, home, number)
	if silent == nil {
		return absent, nil
	}
	if absent, err = inStore(ctx); err != nil {
		return false, fmt.Errorf("%w, and %w", err, silent)
	}
	a.away = time.Time{}
	return absent, nil
}

// Await implements resp.Unused.
func (u *unused) Await(ctx context.Context, home string, number int) error {
	name, t := database.Name(home, number), u.catalog.Table
	return t.Await(ctx, func() bool {
		ns := t.Lookup(home)
		return ns == nil || ns.Meta.Deleted() || t.Lookup(name) != nil
	})
}

// isLost reports whether a node has data of a namespace that the metadata store has lost.
func isLost(view *meta.View, name string) bool {
	for _, node := range view.Nodes {
		if slices.Contains(node.Lost, name) {
			return true
		}
	}
	return false
}

// Closed implements resp.Unused.
func (u *unused) Closed(ctx context.Context, home string) (bool, error) {
	role, err := u.catalog.Roles.OfHome(ctx, home)
	return role == partition.HomeClosed || role == partition.HomeUnswitched && u.catalog.SyncerOnly, err
}

// Answer implements resp.Unused.
func (u *unused) Answer(ns *resp.Namespace, number int, req *command.Request) bool {
	at := partition.EmptyPartition{
		Namespace: ns.Name, Database: ns.Database, Number: uint32(number),
		Cut:        store.Partitioning{Hash: ns.Hash, Partitions: uint32(ns.Partitions)},
		ScriptHost: u.catalog.ScriptHost(database.Home(ns.Name, ns.Database)),
	}
	return u.empty.Answer(at, req, u.catalog.Clock.Now().UnixMilli())
}
