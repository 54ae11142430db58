package etcdmeta

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/zankv/zankv/cluster/meta"
)

// batch is the number of placements per transaction. etcd allows 128 operations.
const batch = 100

// advance changes ClusterMeta by compare-and-swap and returns the value written.
func (s *Store) advance(ctx context.Context, change func(*clusterMeta)) (clusterMeta, error) {
	key := s.keys.clusterMeta()
	for {
		cm, revision, err := s.clusterMeta(ctx)
		if err != nil {
			return cm, err
		}
		if cm.UID == "" {
			cm.UID = rand.Text()
		}
		change(&cm)
		r, err := s.txn(ctx, "put "+key,
			[]clientv3.Cmp{clientv3.Compare(clientv3.ModRevision(key), "=", revision)},
			[]clientv3.Op{clientv3.OpPut(key, encode(cm))}, nil)
		if err != nil || r.Succeeded {
			return cm, err
		}
	}
}

// clusterMeta reads ClusterMeta and its revision. Both are zero if it doesn't exist yet.
func (s *Store) clusterMeta(ctx context.Context) (cm clusterMeta, revision int64, err error) {
	r, err := s.get(ctx, s.keys.clusterMeta())
	if err != nil || len(r.Kvs) == 0 {
		return cm, 0, err
	}
	if err := json.Unmarshal(r.Kvs[0].Value, &cm); err != nil {
		return cm, 0, fmt.Errorf("%w: key %s: %w", meta.ErrCorrupt, s.keys.clusterMeta(), err)
	}
	return cm, r.Kvs[0].ModRevision, nil
}

// read returns a view of what etcd holds at this moment in a half-open range of keys. unreadable
// says what the view leaves out.
func (s *Store) read(ctx context.Context, from, to string) (v *meta.View, unreadable []error, err error) {
	r, err := s.get(ctx, from, clientv3.WithRange(to))
	if err != nil {
		return nil, nil, err
	}
	b := meta.NewBuilder()
	for _, kv := range r.Kvs {
		if err := s.keys.apply(b, changeOf(kv)); err != nil {
			unreadable = append(unreadable, err)
		}
	}
	v, errs := b.View(r.Header.Revision)
	return v, append(unreadable, errs...), nil
}

// catalog is the part of the store that creates and changes namespaces. If office isn't 0, it is for
// the elected placement driver: each write also compares the revision of its election.
type catalog struct {
	*Store
	office int64
}

var _ meta.Catalog = catalog{}

// txn is Store.txn without alternatives. It returns meta.ErrDeposed if the driver's office is over.
func (s catalog) txn(ctx context.Context, what string, cmps []clientv3.Cmp, then []clientv3.Op) (*clientv3.TxnResponse, error) {
	if s.office == 0 {
		return s.Store.txn(ctx, what, cmps, then, nil)
	}
	key := s.keys.leadingDriver()
	cmps = append(slices.Clone(cmps), clientv3.Compare(clientv3.ModRevision(key), "=", s.office))
	r, err := s.Store.txn(ctx, what, cmps, then, []clientv3.Op{clientv3.OpGet(key)})
	if err != nil || r.Succeeded {
		return r, err
	}
	if kvs := r.Responses[0].GetResponseRange().Kvs; len(kvs) == 0 || kvs[0].ModRevision != s.office {
		return nil, fmt.Errorf("etcdmeta: %s: %w", what, meta.ErrDeposed)
	}
	return r, nil
}

// CreateNamespace implements meta.Catalog. It claims the name and writes the placements while it
// holds the claim. The namespace exists once NamespaceMeta is written.
func (s catalog) CreateNamespace(ctx context.Context, ns meta.Namespace, placements []meta.Placement) (meta.Namespace, error) {
	if err := meta.ValidateCreation(ns, placements); err != nil {
		return ns, err
	}
	if r, err := s.get(ctx, s.keys.meta(ns.Name)); err != nil || len(r.Kvs) > 0 {
		return ns, orExists(ns.Name, err)
	}
	fits, err := s.sameHome(ctx, &ns)
	if err != nil {
		return ns, err
	}
	cm, err := s.advance(ctx, func(cm *clusterMeta) { cm.MaxGID = meta.NextMinGID(cm.MaxGID) })
	if err != nil {
		return ns, err
	}
	ns.MinGID = cm.MaxGID
	return ns, s.putNamespace(ctx, ns, placements, fits...)
}

// RestoreNamespace implements meta.Catalog. It asks etcd, because the store's view may lack a
// purge or a namespace that forbids the restoration.
func (s catalog) RestoreNamespace(ctx context.Context, ns meta.Namespace, placements []meta.Placement) error {
	v, _, err := s.read(ctx, s.keys.afterFeeds(), s.keys.ordinaryDrivers())
	if err != nil {
		return err
	}
	if err := meta.ValidateRestoration(ns, placements, v); err != nil {
		return err
	}
	if _, err := s.advance(ctx, func(cm *clusterMeta) { cm.MaxGID = max(cm.MaxGID, ns.MinGID) }); err != nil {
		return err
	}
	return s.putNamespace(ctx, ns, placements)
}

func (s catalog) putNamespace(ctx context.Context, ns meta.Namespace, placements []meta.Placement,
	conditions ...clientv3.Cmp) error {
	claim, err := s.claim(ctx, ns)
	if err != nil {
		return err
	}
	for part := range slices.Chunk(placements, batch) {
		if err := s.putPlacements(ctx, ns.Name, claim, part); err != nil {
			return err
		}
	}
	r, err := s.txn(ctx, "create namespace "+ns.Name, append(conditions, claim),
		append(s.keys.write(new(record), &ns), clientv3.OpDelete(s.keys.claim(ns.Name))))
	if err != nil {
		return err
	}
	return overtaken(ns.Name, r.Succeeded)
}

// Update implements meta.Catalog.
func (s catalog) Update(ctx context.Context, name string, change func(*meta.Namespace) error) (meta.Namespace, error) {
	key := s.keys.meta(name)
	for {
		stored, err := s.readRecord(ctx, name)
		if err != nil {
			return stored.ns, err
		}
		ns, err := meta.Changed(stored.ns, change)
		if err != nil || reflect.DeepEqual(ns, stored.ns) {
			return ns, err
		}
		unchanged := clientv3.Compare(clientv3.ModRevision(key), "=", stored.revision)
		put, err := s.txn(ctx, "put "+key, []clientv3.Cmp{unchanged}, s.keys.write(&stored, &ns))
		if err != nil || put.Succeeded {
			return ns, err
		}
	}
}

// rewrite returns a stored record with its new settings. It keeps the keys that
// this release doesn't know, because the release that wrote them may need them.
func rewrite[T meta.Namespace | meta.Placement](value []byte, stored, changed T) string {
	all := settings(value)
	for key := range settings([]byte(encode(stored))) {
		delete(all, key)
	}
	maps.Copy(all, settings([]byte(encode(changed))))
	return encode(all)
}

// settings returns the fields of a record that was decoded before.
func settings(value []byte) (all map[string]json.RawMessage) {
	_ = json.Unmarshal(value, &all) // can't fail: it was decoded before
	return all
}

// UpdatePlacement implements meta.Catalog.
func (s catalog) UpdatePlacement(ctx context.Context, id meta.PartitionID, change func(*meta.Placement) error) (meta.Placement, error) {
	key, created := s.keys.replicas(id), clientv3.Compare(clientv3.Version(s.keys.meta(id.Namespace)), ">", 0)
	for {
		r, err := s.txn(ctx, "get "+key, []clientv3.Cmp{created}, []clientv3.Op{clientv3.OpGet(key)})
		if err != nil {
			return meta.Placement{}, err
		}
		if !r.Succeeded || r.Responses[0].GetResponseRange().Count == 0 {
			return meta.Placement{}, fmt.Errorf("etcdmeta: change placement of %s: %w", id, meta.ErrNotFound)
		}
		kv := r.Responses[0].GetResponseRange().Kvs[0]
		stored, err := decodePlacement(id, kv.Value, kv.ModRevision)
		if err != nil {
			return stored, fmt.Errorf("%w: key %s: %w", meta.ErrCorrupt, key, err)
		}
		p, err := meta.ChangedPlacement(stored, change)
		if err != nil || reflect.DeepEqual(p, stored) {
			return p, err
		}
		put, err := s.txn(ctx, "put "+key, []clientv3.Cmp{created, clientv3.Compare(clientv3.ModRevision(key), "=", kv.ModRevision)},
			[]clientv3.Op{clientv3.OpPut(key, rewrite(kv.Value, stored, p))})
		if err != nil {
			return p, err
		}
		if put.Succeeded {
			p.Revision = put.Header.Revision
			return p, nil
		}
	}
}

// claim gives this creation the right to write the namespace and removes the remains of earlier
// ones. It returns the condition that holds while no later creation has taken over.
func (s catalog) claim(ctx context.Context, ns meta.Namespace) (clientv3.Cmp, error) {
	key := s.keys.claim(ns.Name)
	r, err := s.txn(ctx, "claim namespace "+ns.Name,
		[]clientv3.Cmp{clientv3.Compare(clientv3.Version(s.keys.meta(ns.Name)), "=", 0)},
		[]clientv3.Op{
			clientv3.OpDelete(s.keys.namespace(ns.Name), clientv3.WithPrefix()),
			clientv3.OpPut(key, encode(ns.MinGID)),
		})
	if err != nil {
		return clientv3.Cmp{}, err
	}
	if !r.Succeeded {
		return clientv3.Cmp{}, orExists(ns.Name, nil)
	}
	return clientv3.Compare(clientv3.ModRevision(key), "=", r.Header.Revision), nil
}

func (s catalog) putPlacements(ctx context.Context, name string, claim clientv3.Cmp, part []meta.Placement) error {
	ops := make([]clientv3.Op, len(part))
	for i := range part {
		ops[i] = clientv3.OpPut(s.keys.replicas(part[i].Partition), encode(part[i]))
	}
	r, err := s.txn(ctx, "place namespace "+name, []clientv3.Cmp{claim}, ops)
	if err != nil {
		return err
	}
	return overtaken(name, r.Succeeded)
}

func orExists(name string, err error) error {
	if err != nil {
		return err
	}
	return fmt.Errorf("etcdmeta: create namespace %s: %w", name, meta.ErrExists)
}

func overtaken(name string, ours bool) error {
	if ours {
		return nil
	}
	return fmt.Errorf("etcdmeta: create namespace %s: %w: another creation of it began meanwhile", name, meta.ErrStale)
}

// CreateNamespace implements meta.Catalog.
func (s *Store) CreateNamespace(ctx context.Context, ns meta.Namespace, placements []meta.Placement) (meta.Namespace, error) {
	return catalog{Store: s}.CreateNamespace(ctx, ns, placements)
}

// RestoreNamespace implements meta.Catalog.
func (s *Store) RestoreNamespace(ctx context.Context, ns meta.Namespace, placements []meta.Placement) error {
	return catalog{Store: s}.RestoreNamespace(ctx, ns, placements)
}

// Update implements meta.Catalog.
func (s *Store) Update(ctx context.Context, name string, change func(*meta.Namespace) error) (meta.Namespace, error) {
	return catalog{Store: s}.Update(ctx, name, change)
}

// UpdatePlacement implements meta.Catalog.
func (s *Store) UpdatePlacement(ctx context.Context, id meta.PartitionID, change func(*meta.Placement) error) (meta.Placement, error) {
	return catalog{Store: s}.UpdatePlacement(ctx, id, change)
}

// SetLeader implements meta.Announcer.
func (s *Store) SetLeader(ctx context.Context, l meta.Leader) error {
	key, place := s.keys.leader(l.Partition), s.keys.replicas(l.Partition)
	for {
		r, err := s.txn(ctx, "get "+key, nil, []clientv3.Op{
			clientv3.OpGet(key),
			clientv3.OpGet(place, clientv3.WithCountOnly()),
			clientv3.OpGet(s.keys.meta(l.Partition.Namespace), clientv3.WithCountOnly()),
		}, nil)
		if err != nil {
			return err
		}
		placed, created := r.Responses[1].GetResponseRange().Count, r.Responses[2].GetResponseRange().Count
		if placed == 0 || created == 0 {
			return fmt.Errorf("etcdmeta: set leader of %s: %w", l.Partition, meta.ErrNotFound)
		}
		old := meta.Leader{Partition: l.Partition}
		var revision int64
		if kvs := r.Responses[0].GetResponseRange().Kvs; len(kvs) > 0 {
			revision = kvs[0].ModRevision
			if err := json.Unmarshal(kvs[0].Value, &old); err != nil {
				return fmt.Errorf("%w: key %s: %w", meta.ErrCorrupt, key, err)
			}
		}
		if err := meta.Supersedes(l, old); err != nil || l == old {
			return err
		}
		put, err := s.txn(ctx, "put "+key, []clientv3.Cmp{
			clientv3.Compare(clientv3.ModRevision(key), "=", revision),
			clientv3.Compare(clientv3.Version(place), ">", 0),
		}, []clientv3.Op{clientv3.OpPut(key, encode(l))}, nil)
		if err != nil || put.Succeeded {
			return err
		}
	}
}
