package memmeta

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"time"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cluster/meta"
)

// catalog is the part of the store that creates and changes namespaces. If office isn't nil, it
// works only while that is the elected driver's office.
type catalog struct {
	*Store
	office *office
}

// enter is Store.enter for the office.
func (s catalog) enter(ctx context.Context) error {
	if err := s.Store.enter(ctx); err != nil {
		return err
	}
	if s.office != nil && s.office != s.mu.drivers.office {
		s.mu.Unlock()
		return meta.ErrDeposed
	}
	return nil
}

// CreateNamespace implements meta.Catalog.
func (s catalog) CreateNamespace(ctx context.Context, ns meta.Namespace, placements []meta.Placement) (meta.Namespace, error) {
	if err := meta.ValidateCreation(ns, placements); err != nil {
		return ns, err
	}
	if err := s.enter(ctx); err != nil {
		return ns, err
	}
	defer s.mu.Unlock()
	if _, there := s.mu.spaces[ns.Name]; there {
		return ns, fmt.Errorf("meta: create namespace %s: %w", ns.Name, meta.ErrExists)
	}
	if home, there := s.mu.spaces[database.Home(ns.Name, ns.Database)]; there {
		if err := meta.ValidateDatabase(&ns, &home); err != nil {
			return ns, err
		}
	}
	s.mu.maxGID = meta.NextMinGID(s.mu.maxGID)
	ns.MinGID = s.mu.maxGID
	s.putLocked(ns, placements)
	s.changedLocked()
	return ns, nil
}

// RestoreNamespace implements meta.Catalog.
func (s catalog) RestoreNamespace(ctx context.Context, ns meta.Namespace, placements []meta.Placement) error {
	if err := s.enter(ctx); err != nil {
		return err
	}
	defer s.mu.Unlock()
	if err := meta.ValidateRestoration(ns, placements, s.View()); err != nil {
		return err
	}
	s.mu.maxGID = max(s.mu.maxGID, ns.MinGID)
	s.putLocked(ns, placements)
	s.changedLocked()
	return nil
}

// ReplaceNamespaces implements meta.Catalog.
func (s catalog) ReplaceNamespaces(ctx context.Context, _ string,
	plan func(*meta.View) ([]meta.Successor, error)) error {
	if err := s.enter(ctx); err != nil {
		return err
	}
	defer s.mu.Unlock()
	all, err := plan(s.View())
	if err == nil {
		err = meta.ValidateSuccessors(s.View(), all)
	}
	if err != nil {
		return err
	}
	for _, next := range all {
		next.MinGID = cmp.Or(next.MinGID, meta.NextMinGID(s.mu.maxGID))
		s.mu.maxGID = max(s.mu.maxGID, next.MinGID)
		for _, p := range next.Placements {
			delete(s.mu.leaders, p.Partition)
			s.mu.builder.SetLeader(p.Partition, nil, 0)
		}
		s.putLocked(next.Namespace, next.Placements)
	}
	s.changedLocked()
	return nil
}

func (s *Store) putLocked(ns meta.Namespace, placements []meta.Placement) {
	s.mu.spaces[ns.Name] = ns
	s.mu.builder.SetNamespace(ns.Name, &ns)
	for i := range placements {
		placements[i].Revision = s.mu.revision + 1
		s.mu.builder.SetPlacement(placements[i].Partition, &placements[i])
	}
}

// PurgeNamespace implements meta.Catalog.
func (s catalog) PurgeNamespace(ctx context.Context, name string, now time.Time) error {
	if err := s.enter(ctx); err != nil {
		return err
	}
	defer s.mu.Unlock()
	ns, there := s.mu.spaces[name]
	if !there {
		return fmt.Errorf("meta: purge namespace %s: %w", name, meta.ErrNotFound)
	}
	var placements []meta.Placement
	for _, p := range s.View().Namespaces[name].Partitions {
		placements = append(placements, p.Placement)
	}
	purge, err := meta.NewPurge(&ns, placements, now)
	if err != nil {
		return err
	}
	delete(s.mu.spaces, name)
	s.mu.builder.SetNamespace(name, nil)
	for _, p := range placements {
		delete(s.mu.leaders, p.Partition)
		s.mu.builder.SetPlacement(p.Partition, nil)
		s.mu.builder.SetLeader(p.Partition, nil, 0)
	}
	s.setPurgeLocked(ns.MagicCode, purge)
	return nil
}

func (s *Store) setPurgeLocked(magic int64, p *meta.Purge) {
	if s.mu.purges[magic] = p; p == nil {
		delete(s.mu.purges, magic)
	}
	s.mu.builder.SetPurge(magic, p)
	s.changedLocked()
}

// ConfirmPurge implements meta.Catalog.
func (s catalog) ConfirmPurge(ctx context.Context, magic int64, node meta.NodeID) error {
	if err := s.enter(ctx); err != nil {
		return err
	}
	defer s.mu.Unlock()
	if p := s.mu.purges[magic]; p != nil {
		s.setPurgeLocked(magic, p.Confirmed(node))
	}
	return nil
}

// Update implements meta.Catalog.
func (s catalog) Update(ctx context.Context, name string, change func(*meta.Namespace) error) (meta.Namespace, error) {
	if err := s.enter(ctx); err != nil {
		return meta.Namespace{}, err
	}
	defer s.mu.Unlock()
	stored, there := s.mu.spaces[name]
	if !there {
		return stored, fmt.Errorf("meta: change namespace %s: %w", name, meta.ErrNotFound)
	}
	ns, err := meta.Changed(stored, change)
	if err != nil || reflect.DeepEqual(ns, stored) {
		return ns, err
	}
	s.mu.spaces[name] = ns
	s.mu.builder.SetNamespace(name, &ns)
	s.changedLocked()
	return ns, nil
}

// UpdatePlacement implements meta.Catalog.
func (s catalog) UpdatePlacement(ctx context.Context, id meta.PartitionID, change func(*meta.Placement) error) (meta.Placement, error) {
	if err := s.enter(ctx); err != nil {
		return meta.Placement{}, err
	}
	defer s.mu.Unlock()
	part := s.View().Partition(id)
	if part == nil {
		return meta.Placement{}, fmt.Errorf("meta: change placement of %s: %w", id, meta.ErrNotFound)
	}
	p, err := meta.ChangedPlacement(part.Placement, change)
	if err != nil || reflect.DeepEqual(p, part.Placement) {
		return p, err
	}
	p.Revision = s.mu.revision + 1
	s.mu.builder.SetPlacement(id, &p)
	s.changedLocked()
	return p.Clone(), nil
}

// CreateNamespace implements meta.Catalog.
func (s *Store) CreateNamespace(ctx context.Context, ns meta.Namespace, placements []meta.Placement) (meta.Namespace, error) {
	return catalog{Store: s}.CreateNamespace(ctx, ns, placements)
}

// RestoreNamespace implements meta.Catalog.
func (s *Store) RestoreNamespace(ctx context.Context, ns meta.Namespace, placements []meta.Placement) error {
	return catalog{Store: s}.RestoreNamespace(ctx, ns, placements)
}

// PurgeNamespace implements meta.Catalog.
func (s *Store) PurgeNamespace(ctx context.Context, name string, now time.Time) error {
	return catalog{Store: s}.PurgeNamespace(ctx, name, now)
}

// ConfirmPurge implements meta.Catalog.
func (s *Store) ConfirmPurge(ctx context.Context, magic int64, node meta.NodeID) error {
	return catalog{Store: s}.ConfirmPurge(ctx, magic, node)
}

// ReplaceNamespaces implements meta.Catalog.
func (s *Store) ReplaceNamespaces(ctx context.Context, name string,
	plan func(*meta.View) ([]meta.Successor, error)) error {
	return catalog{Store: s}.ReplaceNamespaces(ctx, name, plan)
}

// Update implements meta.Catalog.
func (s *Store) Update(ctx context.Context, name string, change func(*meta.Namespace) error) (meta.Namespace, error) {
	return catalog{Store: s}.Update(ctx, name, change)
}

// UpdatePlacement implements meta.Catalog.
func (s *Store) UpdatePlacement(ctx context.Context, id meta.PartitionID, change func(*meta.Placement) error) (meta.Placement, error) {
	return catalog{Store: s}.UpdatePlacement(ctx, id, change)
}

// SetTLS implements meta.Catalog.
func (s catalog) SetTLS(ctx context.Context, modes secure.Modes) error {
	if err := modes.Validate(); err != nil {
		return err
	}
	if err := s.enter(ctx); err != nil {
		return err
	}
	defer s.mu.Unlock()
	if modes.Changed > s.View().TLS.Changed {
		s.mu.builder.SetTLS(modes)
		s.changedLocked()
	}
	return nil
}

// SetTLS implements meta.Catalog.
func (s *Store) SetTLS(ctx context.Context, modes secure.Modes) error {
	return catalog{Store: s}.SetTLS(ctx, modes)
}
