package metacache

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/base/wakeup"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/multiraft"
	"github.com/zankv/zankv/cluster/nodeapi"
)

// A node that knows newer metadata than the store has (newest.go) writes it back. All such nodes do
// so at once. Each write combines the node's knowledge with what the store holds at that moment, so
// their order doesn't matter, and a node with less knowledge undoes nothing.

// noteBehind hands the corrections that the store needs to correct.
func (k *Cache) noteBehind(behind map[string]correction) {
	before := *k.behind.Swap(&behind)
	for name, c := range behind {
		if _, said := before[name]; !said {
			k.logger.Warn("etcd has older metadata than this node: it was restored from a backup. "+
				"The node continues with what it knows, and corrects etcd",
				"namespace", name, "partitions", len(c.partitions), "settings", c.settings, "missing", c.missing)
		}
	}
	switch {
	case len(behind) > 0 && len(before) == 0:
		wakeup.Send(k.fellBehind)
	case len(behind) == 0 && len(before) > 0:
		k.logger.Info("etcd's metadata is up to date again")
	}
}

// Correct corrects the store whenever it is behind, until ctx ends.
func (k *Cache) Correct(ctx context.Context) error {
	var again <-chan time.Time
	trouble := false
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-k.fellBehind:
		case <-again:
		}
		behind := *k.behind.Load()
		var errs []error
		for _, c := range behind {
			errs = append(errs, k.correctNamespace(ctx, &c))
		}
		err := errors.Join(errs...)
		if err != nil && !trouble && ctx.Err() == nil {
			k.logger.Warn("etcd's metadata can't be corrected; retrying", "err", err)
		}
		if trouble, again = err != nil, nil; len(behind) > 0 {
			again = time.After(retryMeta)
		}
	}
}

func (k *Cache) correctNamespace(ctx context.Context, c *correction) error {
	if c.missing {
		return k.putBack(ctx, c)
	}
	if c.outgrown {
		return k.ReplaceNamespaces(ctx, c.ns.Name, func(v *meta.View) ([]meta.Successor, error) {
			next := meta.Successor{Namespace: c.ns.Namespace, Placements: placementsOf(c.ns)}
			if stored := v.Namespaces[next.Name]; stored != nil {
				next.Namespace = meta.Regrown(&stored.Namespace, &c.ns.Namespace)
			}
			return []meta.Successor{next}, nil
		})
	}
	_, err := k.Update(ctx, c.ns.Name, func(ns *meta.Namespace) error {
		if ns.MagicCode != c.ns.MagicCode {
			return fmt.Errorf("namespace %s: %w: it was created again", ns.Name, meta.ErrStale)
		}
		*ns, _ = meta.NewestSettings(ns, &c.ns.Namespace)
		return nil
	})
	if err != nil {
		return err
	}
	for _, i := range rand.Perm(len(c.partitions)) { // so that the nodes share the work
		known := &c.ns.Partitions[c.partitions[i]].Placement
		if shown := k.Store.View().Partition(known.Partition); shown != nil {
			if _, newer := meta.Newest(&shown.Placement, known); !newer {
				continue
			}
		}
		if _, err := k.UpdatePlacement(ctx, known.Partition, meta.Correct(known, time.Now().UnixNano())); err != nil {
			return err
		}
	}
	return nil
}

// putBack restores a namespace that the store lacks. An outdated order to delete it stands in the
// way until all of its nodes have confirmed it.
func (k *Cache) putBack(ctx context.Context, c *correction) error {
	if c.purged {
		if err := k.ConfirmPurge(ctx, c.ns.MagicCode, k.memory.self); err != nil {
			return err
		}
	}
	if err := k.RestoreNamespace(ctx, c.ns.Namespace, placementsOf(c.ns)); !errors.Is(err, meta.ErrExists) {
		return err
	}
	return nil
}

func placementsOf(ns *meta.NamespaceView) []meta.Placement {
	placements := make([]meta.Placement, len(ns.Partitions))
	for i := range placements {
		placements[i] = ns.Partitions[i].Placement.Clone()
	}
	return placements
}

// RefuseStale returns an error if the store has older metadata of a namespace than this node. A
// placement driver of an earlier release doesn't check that before it changes a raft group.
func (k *Cache) RefuseStale(namespace string) error {
	if _, stale := (*k.behind.Load())[namespace]; stale {
		return fmt.Errorf("%w: etcd has older metadata of %s than this node", multiraft.ErrNotNow, namespace)
	}
	return nil
}

// StaleMetadata names the namespaces of which the store has older metadata than this node, or than
// one of the groups that it leads.
func (k *Cache) StaleMetadata(groups []multiraft.GroupState) []string {
	stale, view := slices.Collect(maps.Keys(*k.behind.Load())), k.View()
	for i := range groups {
		for _, f := range groups[i].Followers {
			if f.Node != 0 {
				continue
			}
			if id, ok := view.Group(groups[i].Group); ok && f.Replica > view.Partition(id).Placement.MaxRaftID {
				stale = append(stale, id.Namespace)
			}
		}
	}
	slices.Sort(stale)
	return slices.Compact(stale)
}

// KnownOf returns nil if the partition is unknown.
func (k *Cache) KnownOf(namespace string, number int) *nodeapi.KnownMetadata {
	ns := k.View().Namespaces[namespace]
	if ns == nil || number >= len(ns.Partitions) {
		return nil
	}
	return &nodeapi.KnownMetadata{Settings: ns.Version, Placement: ns.Partitions[number].Placement}
}
