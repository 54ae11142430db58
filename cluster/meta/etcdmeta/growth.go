package etcdmeta

import (
	"context"
	"errors"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cluster/meta"
)

// nested is the number of operations in each inner transaction. With their own number, it must stay below etcd's 128.
const nested = 80

// ReplaceNamespaces implements meta.Catalog.
func (s catalog) ReplaceNamespaces(ctx context.Context, name string,
	plan func(*meta.View) ([]meta.Successor, error)) error {
	keys := s.keys.namespace(name)
	keys = keys[:len(keys)-1] // also those of its databases
	for {
		v, unreadable, err := s.read(ctx, keys, clientv3.GetPrefixRangeEnd(keys))
		if err = errors.Join(append(unreadable, err)...); err != nil {
			return err
		}
		all, err := plan(v)
		if err == nil {
			err = meta.ValidateSuccessors(v, all)
		}
		if err != nil {
			return err
		}
		if done, err := s.replace(ctx, v, name, all); done || err != nil {
			return err
		}
	}
}

// replace writes the successors, unless the namespace or one of its databases has changed since a view.
func (s catalog) replace(ctx context.Context, v *meta.View, name string, all []meta.Successor) (done bool, _ error) {
	var unchanged []clientv3.Cmp
	for number := range database.Count {
		keys := s.keys.namespace(database.Name(name, number))
		unchanged = append(unchanged, clientv3.Compare(clientv3.ModRevision(keys), "<", v.Revision+1).WithPrefix())
	}
	if err := s.assignGroups(ctx, all); err != nil {
		return false, err
	}
	var ops, inner []clientv3.Op
	for i := range all {
		next := &all[i]
		stored, err := s.readRecord(ctx, next.Name)
		if err != nil {
			return false, err
		}
		unchanged = append(unchanged, clientv3.Compare(clientv3.Version(s.keys.meta(next.Name)), ">", 0))
		ops = append(ops, s.keys.write(&stored, &next.Namespace)...)
		for _, p := range next.Placements {
			if ops = append(ops, clientv3.OpPut(s.keys.replicas(p.Partition), encode(p))); v.Partition(p.Partition) != nil {
				ops = append(ops, clientv3.OpDelete(s.keys.leader(p.Partition)))
			}
		}
	}
	for part := range slices.Chunk(ops, nested) {
		inner = append(inner, clientv3.OpTxn(nil, part, nil))
	}
	r, err := s.txn(ctx, "grow namespace "+name, unchanged, inner)
	return err == nil && r.Succeeded, err
}

func (s catalog) assignGroups(ctx context.Context, all []meta.Successor) error {
	assigned := make([]uint64, len(all))
	_, err := s.advance(ctx, func(cm *clusterMeta) {
		for i := range all {
			if assigned[i] = all[i].MinGID; assigned[i] == 0 {
				assigned[i] = meta.NextMinGID(cm.MaxGID)
			}
			cm.MaxGID = max(cm.MaxGID, assigned[i])
		}
	})
	for i := range all {
		all[i].MinGID = assigned[i]
	}
	return err
}

// sameHome returns the condition under which a new database has the partitions of its namespace.
func (s catalog) sameHome(ctx context.Context, ns *meta.Namespace) ([]clientv3.Cmp, error) {
	if ns.Database == 0 {
		return nil, nil
	}
	name := database.Home(ns.Name, ns.Database)
	home, err := s.readRecord(ctx, name)
	if errors.Is(err, meta.ErrNotFound) {
		return nil, nil
	}
	if err == nil {
		err = meta.ValidateDatabase(ns, &home.ns)
	}
	// A growth adds this partition. A change of the settings leaves it alone.
	next := s.keys.replicas(meta.PartitionID{Namespace: name, Number: home.ns.Partitions})
	return []clientv3.Cmp{clientv3.Compare(clientv3.Version(next), "=", 0)}, err
}

// ReplaceNamespaces implements meta.Catalog.
func (s *Store) ReplaceNamespaces(ctx context.Context, name string,
	plan func(*meta.View) ([]meta.Successor, error)) error {
	return catalog{Store: s}.ReplaceNamespaces(ctx, name, plan)
}
