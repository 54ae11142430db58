// Package memmeta is a meta.Store in memory, for tests and simulations. It holds the metadata of
// one cluster within one process.
//
// Concurrency: all methods may be called from any goroutine. Crash safety: none, the content ends
// with the process.
package memmeta

import (
	"context"
	"fmt"
	"sync"

	"github.com/zankv/zankv/cluster/meta"
)

// Store holds the metadata of one cluster. Create it with New. All parts of the cluster share it.
type Store struct {
	*meta.Publisher
	feeds   *Changefeeds
	drivers *Drivers
	mu      struct {
		sync.Mutex
		closed   bool
		revision int64
		maxNode  meta.NodeID
		maxGID   uint64
		builder  *meta.Builder
		leaders  map[meta.PartitionID]meta.Leader
		spaces   map[string]meta.Namespace
		purges   map[int64]*meta.Purge
		sessions map[meta.NodeID]*session
		drivers  drivers
	}
}

var _ meta.Store = (*Store)(nil)

// New returns the metadata of an empty cluster.
func New() *Store {
	s := &Store{Publisher: meta.NewPublisher(), feeds: newChangefeeds()}
	s.drivers = &Drivers{DriversPublisher: meta.NewDriversPublisher(), store: s}
	s.mu.drivers.records = map[string][]byte{}
	s.mu.builder = meta.NewBuilder()
	s.mu.leaders = map[meta.PartitionID]meta.Leader{}
	s.mu.spaces = map[string]meta.Namespace{}
	s.mu.purges = map[int64]*meta.Purge{}
	s.mu.sessions = map[meta.NodeID]*session{}
	s.changedLocked()
	return s
}

func (s *Store) changedLocked() {
	s.mu.revision++
	v, errs := s.mu.builder.View(s.mu.revision)
	if len(errs) > 0 {
		panic(errs[0]) // can't happen: a namespace is set together with all its placements
	}
	s.Publish(v)
}

// enter takes the lock. It returns an error, without the lock, if ctx is done or the store is
// closed.
func (s *Store) enter(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("%w: %w", meta.ErrUnavailable, err)
	}
	s.mu.Lock()
	if s.mu.closed {
		s.mu.Unlock()
		return meta.ErrClosed
	}
	return nil
}

// AllocateNodeID implements meta.Registry.
func (s *Store) AllocateNodeID(ctx context.Context) (meta.NodeID, error) {
	if err := s.enter(ctx); err != nil {
		return 0, err
	}
	defer s.mu.Unlock()
	s.mu.maxNode = meta.NextNodeID(s.mu.maxNode)
	return s.mu.maxNode, nil
}

// RegisterNode implements meta.Registry.
func (s *Store) RegisterNode(ctx context.Context, n meta.Node) (meta.Session, error) {
	if err := n.Validate(); err != nil {
		return nil, err
	}
	if err := s.enter(ctx); err != nil {
		return nil, err
	}
	defer s.mu.Unlock()
	s.mu.maxNode = max(s.mu.maxNode, n.ID)
	if old := s.mu.sessions[n.ID]; old != nil {
		close(old.lost)
	}
	ses := &session{store: s, id: n.ID, lost: make(chan struct{})}
	s.mu.sessions[n.ID] = ses
	s.mu.builder.SetNode(n.ID, &n)
	s.mu.builder.SetLive(n.ID, true)
	s.changedLocked()
	return ses, nil
}

// SetLeader implements meta.Announcer.
func (s *Store) SetLeader(ctx context.Context, l meta.Leader) error {
	if err := s.enter(ctx); err != nil {
		return err
	}
	defer s.mu.Unlock()
	ns, ok := s.mu.spaces[l.Partition.Namespace]
	if !ok || l.Partition.Number < 0 || l.Partition.Number >= ns.Partitions {
		return fmt.Errorf("meta: set leader of %s: %w", l.Partition, meta.ErrNotFound)
	}
	old := s.mu.leaders[l.Partition]
	if err := meta.Supersedes(l, old); err != nil || l == old {
		return err
	}
	s.mu.leaders[l.Partition] = l
	s.mu.builder.SetLeader(l.Partition, &l, s.mu.revision+1)
	s.changedLocked()
	return nil
}

// Expire ends a node's presence without telling the node, as if it hadn't reached the store for
// long.
func (s *Store) Expire(id meta.NodeID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.builder.SetLive(id, false)
	s.changedLocked()
}

// Usage implements meta.Gauge. The store counts as empty.
func (s *Store) Usage(ctx context.Context) (meta.Usage, error) {
	if err := s.enter(ctx); err != nil {
		return meta.Usage{}, err
	}
	defer s.mu.Unlock()
	return meta.Usage{}, nil
}

// Close closes the store and the channels of all watchers.
func (s *Store) Close() error {
	s.mu.Lock()
	s.mu.closed = true
	s.mu.Unlock()
	s.Publisher.Close()
	s.feeds.close()
	s.drivers.DriversPublisher.Close()
	return nil
}

type session struct {
	store *Store
	id    meta.NodeID
	lost  chan struct{}
}

func (s *session) Lost() <-chan struct{} { return s.lost }

func (s *session) Close(context.Context) error {
	s.store.mu.Lock()
	defer s.store.mu.Unlock()
	if s.store.mu.sessions[s.id] != s {
		return nil
	}
	delete(s.store.mu.sessions, s.id)
	s.store.mu.builder.SetLive(s.id, false)
	s.store.changedLocked()
	return nil
}
