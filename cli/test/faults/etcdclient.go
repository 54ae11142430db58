package faults

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/memmeta"
)

// EtcdClient is one process's connection to etcd. Any goroutine may call its methods.
type EtcdClient struct {
	*meta.Publisher
	catalog
	etcd    *Etcd
	drivers *meta.DriversPublisher
	feeds   *feedRegistry

	// Etcd.mu guards the fields below.
	isolated    bool
	uid         int               // of the etcd that the view is from
	replaced    int               // how often uid has changed
	followed    *meta.View        // the store's view that Publisher shows
	shown       *meta.DriversView // the store's view that drivers shows
	sessions    map[meta.NodeID]*session
	candidacies []*candidacy
}

var _ meta.Store = (*EtcdClient)(nil)

// Connect returns a new client, as a program has after its start.
func (e *Etcd) Connect() *EtcdClient {
	c := &EtcdClient{
		Publisher: meta.NewPublisher(), etcd: e, drivers: meta.NewDriversPublisher(),
		sessions: map[meta.NodeID]*session{},
	}
	c.feeds = &feedRegistry{FeedPublisher: meta.NewFeedPublisher(), client: c}
	c.catalog = func() (meta.Catalog, error) {
		store, err := c.reach()
		return store, cmp.Or(err, e.refusal())
	}
	e.change(func() { e.mu.clients = append(e.mu.clients, c) })
	return c
}

// Close ends the connection. Its leases run out later.
func (c *EtcdClient) Close() error {
	e := c.etcd
	e.change(func() {
		if i := slices.Index(e.mu.clients, c); i >= 0 {
			e.mu.clients = slices.Delete(e.mu.clients, i, i+1)
			c.isolated = true
			c.Publisher.Close()
			c.drivers.Close()
			c.feeds.Close()
			c.feeds.expireLocked()
		}
	})
	return nil
}

func (c *EtcdClient) isolate(isolated bool) { c.etcd.change(func() { c.isolated = isolated }) }

func (c *EtcdClient) reachesLocked() bool { return !c.isolated && !c.etcd.mu.down }

// reach returns the store for one request. During an outage it fails at once, and not after a timeout:
// the driver holds a mutex during its requests, so a wait could stop the bubble's clock.
func (c *EtcdClient) reach() (*memmeta.Store, error) {
	c.etcd.mu.Lock()
	defer c.etcd.mu.Unlock()
	if !c.reachesLocked() {
		return nil, fmt.Errorf("%w: %w", meta.ErrUnavailable, context.DeadlineExceeded)
	}
	return c.etcd.mu.store, nil
}

// followLocked brings the client's views up to date.
func (c *EtcdClient) followLocked() {
	store, seen := c.etcd.mu.store, c.View().Revision
	if c.feeds.followLocked(); !c.reachesLocked() {
		if c.shown != nil {
			frozen := *c.drivers.View()
			c.shown, frozen.Frozen, frozen.Revision = nil, true, frozen.Revision+1
			c.drivers.Publish(&frozen)
		}
		return
	}
	if seen > 0 && c.uid != c.etcd.mu.uid {
		c.replaced++
	}
	c.uid = c.etcd.mu.uid
	if v := store.View(); v != c.followed {
		shown := *v
		c.followed, shown.Revision, shown.Replaced = v, max(v.Revision, seen+1), c.replaced
		c.Publish(&shown)
	}
	if v := store.Drivers().View(); v != c.shown {
		c.shown = v
		c.drivers.Publish(meta.NewDriversView(c.drivers.View().Revision+1, v.Drivers, v.Leader, v.Records))
	}
	for _, one := range c.candidacies {
		one.offerLocked()
	}
}

func (c *EtcdClient) renewLocked() {
	for _, one := range c.candidacies {
		one.renewLocked()
	}
	if !c.reachesLocked() {
		c.feeds.expireLocked()
		return
	}
	for _, s := range c.sessions {
		if _, live := c.etcd.mu.leases[s.node.ID]; !live {
			_, _ = c.etcd.mu.store.RegisterNode(context.Background(), s.node) // it was valid before
		}
		c.etcd.mu.leases[s.node.ID] = time.Now().Add(leaseTTL)
	}
}

// AllocateNodeID implements meta.Registry.
func (c *EtcdClient) AllocateNodeID(ctx context.Context) (meta.NodeID, error) {
	store, err := c.reach()
	if err != nil {
		return 0, err
	}
	return store.AllocateNodeID(ctx)
}

// RegisterNode implements meta.Registry.
func (c *EtcdClient) RegisterNode(ctx context.Context, n meta.Node) (meta.Session, error) {
	store, err := c.reach()
	if err != nil {
		return nil, err
	}
	if _, err := store.RegisterNode(ctx, n); err != nil {
		return nil, err
	}
	s := &session{client: c, node: n, lost: make(chan struct{})}
	c.etcd.change(func() {
		for _, other := range c.etcd.mu.clients {
			if taken := other.sessions[n.ID]; taken != nil {
				delete(other.sessions, n.ID)
				close(taken.lost)
			}
		}
		c.sessions[n.ID], c.etcd.mu.leases[n.ID] = s, time.Now().Add(leaseTTL)
	})
	return s, nil
}

// SetLeader implements meta.Announcer.
func (c *EtcdClient) SetLeader(ctx context.Context, l meta.Leader) error {
	store, err := c.reach()
	if err != nil {
		return err
	}
	return store.SetLeader(ctx, l)
}

// Usage implements meta.Gauge.
func (c *EtcdClient) Usage(ctx context.Context) (meta.Usage, error) {
	store, err := c.reach()
	if err != nil {
		return meta.Usage{}, err
	}
	return store.Usage(ctx)
}

type session struct {
	client *EtcdClient
	node   meta.Node
	lost   chan struct{}
}

func (s *session) Lost() <-chan struct{} { return s.lost }

func (s *session) Close(context.Context) error {
	c := s.client
	c.etcd.change(func() {
		if c.sessions[s.node.ID] != s {
			return
		}
		if delete(c.sessions, s.node.ID); c.reachesLocked() {
			c.etcd.expireLocked(s.node.ID)
		}
	})
	return nil
}
