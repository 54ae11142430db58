package etcdmeta

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cluster/meta"
)

// definition is what etcd holds of a changefeed's definition at one moment.
type definition struct {
	id      string
	value   []byte // nil if there is none
	changed int64
	// same holds while neither has changed.
	same []clientv3.Cmp
}

func (r *Changefeeds) readDefinition(ctx context.Context, id string) (*definition, error) {
	if err := changefeed.ValidateID(id); err != nil {
		return nil, err
	}
	spec, changed := r.store.keys.spec(id), r.store.keys.changed(id)
	got, err := r.store.txn(ctx, "get "+spec, nil, []clientv3.Op{clientv3.OpGet(spec), clientv3.OpGet(changed)}, nil)
	if err != nil {
		return nil, err
	}
	d, values := &definition{id: id}, [2][]byte{}
	for i, key := range []string{spec, changed} {
		var revision int64
		if kvs := got.Responses[i].GetResponseRange().Kvs; len(kvs) > 0 {
			values[i], revision = kvs[0].Value, kvs[0].ModRevision
		}
		d.same = append(d.same, clientv3.Compare(clientv3.ModRevision(key), "=", revision))
	}
	d.value = values[0]
	d.changed, _ = strconv.ParseInt(string(values[1]), 10, 64) // an unreadable time counts as 0 and is replaced
	return d, nil
}

// replace runs operations on a definition and stores the time of the change. It returns false, and writes
// nothing, if the definition has changed since it was read.
func (r *Changefeeds) replace(ctx context.Context, d *definition, changed int64, ops ...clientv3.Op) (bool, error) {
	ops = append(ops, clientv3.OpPut(r.store.keys.changed(d.id), strconv.FormatInt(changed, 10)))
	done, err := r.store.txn(ctx, "change changefeed "+d.id, d.same, ops, nil)
	return err == nil && done.Succeeded, err
}

// change runs the operation that decide returns for a definition. If somebody else changes the definition
// meanwhile, it starts again.
func (r *Changefeeds) change(ctx context.Context, id string, decide func(*definition) (clientv3.Op, error)) error {
	for {
		d, err := r.readDefinition(ctx, id)
		if err != nil {
			return err
		}
		op, err := decide(d)
		if err != nil {
			return err
		}
		if done, err := r.replace(ctx, d, meta.NextFeedChange(d.changed), op); done || err != nil {
			return err
		}
	}
}

func (r *Changefeeds) putSpec(s *changefeed.Spec) (clientv3.Op, error) {
	if err := s.Validate(); err != nil {
		return clientv3.Op{}, err
	}
	value, err := meta.EncodeFeedValue(s)
	return clientv3.OpPut(r.store.keys.spec(s.ID), string(value)), err
}

// Create implements changefeed.Registry. The first generation is 1.
func (r *Changefeeds) Create(ctx context.Context, s changefeed.Spec) error {
	s.Generation = 1
	put, err := r.putSpec(&s)
	if err != nil {
		return err
	}
	return r.change(ctx, s.ID, func(d *definition) (clientv3.Op, error) {
		if d.value != nil {
			return put, fmt.Errorf("create changefeed %s: %w", s.ID, changefeed.ErrExists)
		}
		return put, nil
	})
}

// Update implements changefeed.Registry. The creation time stays.
func (r *Changefeeds) Update(ctx context.Context, s changefeed.Spec) (changefeed.Spec, error) {
	next := s
	err := r.change(ctx, s.ID, func(d *definition) (none clientv3.Op, err error) {
		if d.value == nil {
			return none, fmt.Errorf("update changefeed %s: %w", s.ID, changefeed.ErrNotFound)
		}
		old, err := decodeSpec(s.ID, d.value)
		if err != nil {
			return none, fmt.Errorf("%w: key %s: %w", meta.ErrCorrupt, r.store.keys.spec(s.ID), err)
		}
		if old.Generation != s.Generation {
			return none, fmt.Errorf("update changefeed %s: %w: it is of generation %d, not %d",
				s.ID, changefeed.ErrStale, old.Generation, s.Generation)
		}
		next.Generation, next.Created = s.Generation+1, old.Created
		return r.putSpec(&next)
	})
	if err != nil {
		return s, err
	}
	return next, nil
}

// Remove implements changefeed.Registry. It keeps the epochs: if a changefeed with the same id is
// created later, sinks must not see lower epochs than before.
func (r *Changefeeds) Remove(ctx context.Context, id string) error {
	return r.change(ctx, id, func(d *definition) (none clientv3.Op, err error) {
		if d.value == nil {
			return none, fmt.Errorf("remove changefeed %s: %w", id, changefeed.ErrNotFound)
		}
		return r.removal(id), nil
	})
}

func (r *Changefeeds) removal(id string) clientv3.Op {
	return clientv3.OpDelete(r.store.keys.feed(id), clientv3.WithPrefix())
}

// Adopt implements meta.FeedRegistry.
func (r *Changefeeds) Adopt(ctx context.Context, id string) error {
	d, err := r.readDefinition(ctx, id)
	if err == nil && d.value != nil && d.changed == 0 {
		_, err = r.replace(ctx, d, meta.FirstFeedChange)
	}
	return err
}

// PutBack implements meta.FeedRegistry. The progress of many partitions takes several transactions, so the
// definition and its time come last.
func (r *Changefeeds) PutBack(ctx context.Context, id string, changed int64, f *changefeed.Feed) error {
	for {
		d, err := r.readDefinition(ctx, id)
		if err != nil || d.changed >= changed {
			return err
		}
		last := r.removal(id)
		if f != nil {
			if last, err = r.putSpec(&f.Spec); err == nil {
				err = r.putProgress(ctx, d, f.Progress)
			}
		}
		if err != nil {
			return err
		}
		if done, err := r.replace(ctx, d, changed, last); done || err != nil {
			return err
		}
	}
}

// putProgress replaces the progress of all partitions and ends their claims, as long as d is unchanged.
func (r *Changefeeds) putProgress(ctx context.Context, d *definition, all map[uint32]changefeed.Progress) error {
	keys := r.store.keys
	old, err := r.store.get(ctx, keys.feed(d.id), clientv3.WithPrefix(), clientv3.WithKeysOnly())
	if err != nil {
		return err
	}
	var ops []clientv3.Op
	kept := map[string]bool{keys.spec(d.id): true}
	for n, p := range all {
		value, err := meta.EncodeFeedValue(&p)
		if err != nil {
			return err
		}
		key := keys.progress(feedPartition{d.id, n})
		ops, kept[key] = append(ops, clientv3.OpPut(key, string(value))), true
	}
	for _, kv := range old.Kvs {
		if !kept[string(kv.Key)] {
			ops = slices.Insert(ops, 0, clientv3.OpDelete(string(kv.Key)))
		}
	}
	for part := range slices.Chunk(ops, batch) {
		done, err := r.store.txn(ctx, "put back changefeed "+d.id, d.same, part, nil)
		if err != nil || !done.Succeeded {
			return err
		}
	}
	return nil
}
