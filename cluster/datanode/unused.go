package datanode

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/database"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/partition"
	"github.com/zankv/zankv/cluster/resp"
	"github.com/zankv/zankv/cluster/store"
)

// unused implements resp.Unused.
type unused struct {
	n        *Node
	empty    partition.Empty
	absences sync.Map // *absence by the database's name
}

func newUnused(n *Node) *unused {
	u := &unused{n: n}
	u.empty.Limits = &n.opts.Limits
	return u
}

// absence lets all clients that wait at the same time share one question to the metadata store.
type absence struct {
	begun atomic.Uint64 // number of the latest question
	turn  chan struct{} // full while a question is asked; guards the fields below
	// answered is the number of the latest question with an answer.
	answered uint64
	absent   bool
}

// Absent implements resp.Unused. The node's view may be behind, so it asks the metadata store.
func (u *unused) Absent(ctx context.Context, home string, number int) (bool, error) {
	name, view := database.Name(home, number), u.n.opts.Meta.View()
	if ns := view.Namespaces[home]; ns == nil || ns.Deleted() || view.Namespaces[name] != nil || isLost(view, name) {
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
		_, err := storedNamespace(ctx, u.n.opts.Meta, name)
		if err != nil && !errors.Is(err, meta.ErrNotFound) {
			return false, err
		}
		a.answered, a.absent = question, err != nil
	}
	return a.absent, nil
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
	role, err := u.n.roles.ofHome(ctx, home)
	return role == partition.HomeClosed || role == partition.HomeUnswitched && u.n.opts.SyncerOnly, err
}

// Answer implements resp.Unused.
func (u *unused) Answer(ns *resp.Namespace, number int, req *command.Request) bool {
	at := partition.EmptyPartition{
		Namespace: ns.Name, Database: ns.Database, Number: uint32(number),
		Cut: store.Partitioning{Hash: ns.Hash, Partitions: uint32(ns.Partitions)},
	}
	return u.empty.Answer(at, req, u.n.opts.clock()().UnixMilli())
}
