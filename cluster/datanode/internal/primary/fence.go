package primary

import (
	"context"
	"sync"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/partition"
)

// fence is the partition.Fence of one replica.
type fence struct {
	finder *Finder
	home   string
	// regained is the doubt of the replica's last outage. It belongs to the watch raisedIn.
	regained doubt
	raisedIn *watch
}

// Fence returns the fence for one replica of a namespace or a database.
func (f *Finder) Fence(ns *meta.Namespace) partition.Fence {
	return &fence{finder: f, home: database.Home(ns.Name, ns.Database)}
}

// watch returns the namespace's watch, or nil if it has no peers.
func (f *fence) watch() *watch {
	if w := f.finder.watch(f.home); w != nil && !w.verdict.Load().alone {
		return w
	}
	return nil
}

// State implements partition.Fence.
func (f *fence) State() partition.FenceState {
	w := f.watch()
	if w == nil {
		return partition.FenceOpen
	}
	if w != f.raisedIn {
		f.regained, f.raisedIn = 0, nil
	}
	pending := w.recheck.pending(f.regained) // first, because a round stores its verdict before it ends a doubt
	switch {
	case w.verdict.Load().standby.Fenced, pending && w.stopped.Load():
		return partition.FenceRefuses
	case pending:
		return partition.FenceHolds
	}
	return partition.FenceOpen
}

// QuorumRegained implements partition.Fence.
func (f *fence) QuorumRegained() {
	if w := f.watch(); w != nil {
		f.regained, f.raisedIn = w.recheck.raise(), w
	}
}

// askPeers asks each peer once, and returns when all have answered or failed. It doesn't stop at the first
// answer, which may come from a third cluster, or from a node that hasn't heard of the failover.
func (w *watch) askPeers(ctx context.Context) {
	ns := w.o.Table.Lookup(w.namespace)
	if ns == nil {
		return
	}
	w.o.Peers.CloseIdleConnections() // a firewall may have forgotten them, and would drop the requests
	var group sync.WaitGroup
	for _, address := range ns.Meta.Peers() {
		group.Go(func() {
			if a := w.peers.ask(ctx, address); a != nil && a.Cluster != w.o.ClusterID {
				w.hear(a)
			}
		})
	}
	group.Wait()
}

// hear lets a peer's answer fence the namespace.
func (w *watch) hear(a *nodeapi.Primary) {
	w.mu.Lock()
	w.mu.heard = latestSole(w.mu.heard, a)
	w.mu.Unlock()
	w.decide()
}

// wakeReplicas makes the replicas of the namespace and its databases read their fences.
func (w *watch) wakeReplicas() {
	for ns, r := range w.o.Table.All {
		if database.Home(ns.Meta.Name, ns.Meta.Database) == w.namespace {
			r.NoteFence()
		}
	}
}
