package faults

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/memmeta"
)

// The times of etcdmeta.
const (
	leaseTTL   = 15 * time.Second
	renewEvery = leaseTTL / 3
)

// Etcd is a model of etcd as package etcdmeta shows it to a process. The content is a memmeta.Store,
// which a restore replaces. The model adds a client for each process, leases, and outages.
//
// A running process follows an etcd that was restored or emptied, and the revisions of its views keep growing.
type Etcd struct {
	c    *Cluster
	stop context.CancelFunc
	wg   sync.WaitGroup
	// mu also guards the clients and their sessions and candidacies. Nobody waits while holding it.
	mu struct {
		sync.Mutex
		store   *memmeta.Store
		uid     int // changes when etcd is emptied
		lastUID int
		down    bool
		refuses bool
		clients []*EtcdClient
		leases  map[meta.NodeID]time.Time // when each live node's lease ends
		// candidacies are those in store, including the ones of killed drivers.
		candidacies []*candidacy
	}
}

// Backup is a snapshot of etcd.
type Backup struct {
	content *memmeta.Backup
	uid     int
	taken   time.Time
	office  *office // of the elected driver, or nil
}

func newEtcd(c *Cluster) *Etcd {
	e := &Etcd{c: c}
	e.installLocked(memmeta.New(), 0, nil)
	var ctx context.Context
	ctx, e.stop = context.WithCancel(context.Background())
	e.wg.Go(func() {
		renew := time.NewTicker(renewEvery)
		defer renew.Stop()
		for {
			select {
			case <-renew.C:
				e.change(e.renewLocked)
			case <-ctx.Done():
				return
			}
		}
	})
	return e
}

func (e *Etcd) close() {
	e.stop()
	for _, client := range slices.Clone(e.mu.clients) {
		_ = client.Close() // returns no error
	}
	_ = e.Store().Close()
	e.wg.Wait()
}

// Store returns etcd's present content, even during an outage. Restore and Lose replace it.
func (e *Etcd) Store() *memmeta.Store {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.mu.store
}

// Placement returns what etcd holds about a partition.
func (e *Etcd) Placement(partition int) meta.Placement {
	return e.Store().View().Partition(Partition(partition)).Placement
}

// Backup takes a snapshot.
func (e *Etcd) Backup() *Backup {
	e.mu.Lock()
	defer e.mu.Unlock()
	b := &Backup{content: e.mu.store.Backup(), uid: e.mu.uid, taken: time.Now()}
	for _, c := range e.mu.candidacies {
		if c.office != nil {
			b.office = c.office
		}
	}
	return b
}

// Restore replaces etcd's content by a snapshot. With bump, the revision is higher than any before, as
// with etcdutl's --bump-revision. The snapshot's leases begin again.
func (e *Etcd) Restore(b *Backup, bump bool) {
	e.c.Logf("restore etcd to %.3f, bump: %t", b.taken.Sub(e.c.journal.began).Seconds(), bump)
	e.change(func() {
		var by int64
		if bump {
			by = 1e9 * int64(1+time.Since(e.c.journal.began)/time.Millisecond) // more than any earlier bump
		}
		e.installLocked(b.content.Restore(by), b.uid, b.office)
	})
}

// Lose replaces etcd by an empty one.
func (e *Etcd) Lose() {
	e.c.Logf("etcd is lost")
	e.change(func() {
		e.mu.lastUID++
		e.installLocked(memmeta.New(), e.mu.lastUID, nil)
	})
}

// SetDown begins or ends an outage. Requests fail meanwhile, and no lease ends.
func (e *Etcd) SetDown(down bool) {
	e.c.Logf("etcd is down: %t", down)
	e.change(func() {
		e.mu.down = down
		e.extendLeasesLocked()
	})
}

// RefuseChanges makes changes of namespaces and placements fail, or succeed again. All else works.
func (e *Etcd) RefuseChanges(refuse bool) {
	e.c.Logf("etcd refuses changes: %t", refuse)
	e.change(func() { e.mu.refuses = refuse })
}

func (e *Etcd) refusal() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.mu.refuses {
		return meta.ErrUnavailable
	}
	return nil
}

// change calls do under the lock, and shows the result to the clients.
func (e *Etcd) change(do func()) {
	e.mu.Lock()
	defer e.mu.Unlock()
	do()
	for _, client := range e.mu.clients {
		client.followLocked()
	}
}

// installLocked makes store the content. If the driver that held the office elected still holds it, it
// keeps it. Other drivers stand again at their next renewal.
func (e *Etcd) installLocked(store *memmeta.Store, uid int, elected *office) {
	old, standing := e.mu.store, e.mu.candidacies
	e.mu.store, e.mu.uid, e.mu.candidacies = store, uid, nil
	for _, c := range standing {
		if c.inner = nil; elected != nil && c.office == elected {
			c.standLocked()
			elected.inner = <-c.inner.Elected()
		} else {
			c.resignLocked()
		}
	}
	e.extendLeasesLocked()
	if old != nil {
		_ = old.Close() // returns no error
	}
	views, drivers := store.Watch(context.Background()), store.Drivers().Watch(context.Background())
	feeds := store.Changefeeds().Watch(context.Background())
	e.wg.Go(func() {
		for open := true; open; e.change(func() {}) {
			select {
			case _, open = <-views:
			case _, open = <-drivers:
			case _, open = <-feeds:
			}
		}
	})
}

// extendLeasesLocked gives all leases their full time, as etcd does when it starts.
func (e *Etcd) extendLeasesLocked() {
	e.mu.leases = map[meta.NodeID]time.Time{}
	for _, n := range e.mu.store.View().LiveNodes() {
		e.mu.leases[n.ID] = time.Now().Add(leaseTTL)
	}
	for _, c := range e.mu.candidacies {
		c.leaseEnd = time.Now().Add(leaseTTL)
	}
}

// renewLocked renews the leases of the processes that reach etcd, and ends those that have run out.
func (e *Etcd) renewLocked() {
	for _, client := range e.mu.clients {
		client.renewLocked()
	}
	if e.mu.down {
		return
	}
	for id, end := range e.mu.leases {
		if !time.Now().Before(end) {
			e.expireLocked(id)
		}
	}
	for _, c := range slices.Clone(e.mu.candidacies) {
		if !time.Now().Before(c.leaseEnd) {
			c.withdrawLocked()
		}
	}
}

func (e *Etcd) expireLocked(id meta.NodeID) {
	delete(e.mu.leases, id)
	e.mu.store.Expire(id)
}

// RestoreNamespace does the operator's part after etcd has lost the namespace: it asks the running nodes to
// restore it. It returns nil if etcd has it.
func (e *Etcd) RestoreNamespace() error {
	err := errors.New("no node runs")
	for _, n := range e.c.reachable() {
		if e.Store().View().Namespaces[Namespace] == nil {
			err = n.Call(http.MethodPost, "/namespaces/lost/"+Namespace, nil)
		}
	}
	if e.Store().View().Namespaces[Namespace] != nil {
		return nil
	}
	return err
}
