package memmeta

import (
	"maps"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cluster/meta"
)

// Backup is the content of a store at one moment, without claims and candidacies.
type Backup struct {
	view    *meta.View
	feeds   *changefeed.View
	maxNode meta.NodeID
	maxGID  uint64
	records map[string][]byte
}

// Backup returns the store's content.
func (s *Store) Backup() *Backup {
	s.mu.Lock()
	defer s.mu.Unlock()
	return &Backup{
		view: s.View(), feeds: s.feeds.View(), maxNode: s.mu.maxNode, maxGID: s.mu.maxGID,
		records: maps.Clone(s.mu.drivers.records),
	}
}

// Restore returns a new store with the backup's content. As with etcd's --bump-revision, bump is added
// to the store's revision, and the revisions of placements stay. Nodes that were live stay so until
// Expire is called.
func (b *Backup) Restore(bump int64) *Store {
	s := New()
	s.feeds.mu.Lock()
	for id, changed := range b.feeds.Changed {
		s.feeds.putBackLocked(id, changed, b.feeds.Feeds[id])
	}
	s.feeds.mu.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.maxNode, s.mu.maxGID, s.mu.drivers.records = b.maxNode, b.maxGID, maps.Clone(b.records)
	for name, ns := range b.view.Namespaces {
		s.mu.spaces[name] = ns.Namespace
		s.mu.builder.SetNamespace(name, &ns.Namespace)
		for _, p := range ns.Partitions {
			s.mu.builder.SetPlacement(p.Placement.Partition, &p.Placement)
			if p.Leader.Node != 0 {
				s.mu.leaders[p.Placement.Partition] = p.Leader
				s.mu.builder.SetLeader(p.Placement.Partition, &p.Leader, p.Announced)
			}
		}
	}
	for id, n := range b.view.Nodes {
		s.mu.builder.SetNode(id, &n.Node)
		s.mu.builder.SetLive(id, n.Live)
	}
	for magic, p := range b.view.Purges {
		s.mu.purges[magic] = p
		s.mu.builder.SetPurge(magic, p)
	}
	s.mu.builder.SetTLS(b.view.TLS)
	s.mu.revision = b.view.Revision + bump - 1
	s.changedLocked()
	s.electLocked()
	return s
}
