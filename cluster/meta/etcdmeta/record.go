package etcdmeta

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/zankv/zankv/cluster/meta"
)

// etcd keeps every version of a key until its history is compacted. If a namespace's record held the users,
// each change of one would store them all again. From meta.UserLogFormat on they are a log beside the record.
// A change appends an entry. When the later entries outweigh the first, one entry with all users replaces
// the log. So n changes write O(n) bytes, and each is one transaction of at most three operations.

// usersFolder holds the log below the namespace's prefix. The names of its keys are decimals of equal length.
const usersFolder = "Users"

// leastRewrite is the size in bytes up to which the later entries of a log never cause a rewrite.
const leastRewrite = 4 << 10

func (l layout) users(ns string) string { return l.namespace(ns) + usersFolder + "/" }

// record is a namespace as etcd holds it. The zero record is that of a namespace that doesn't exist yet.
type record struct {
	ns meta.Namespace // with all users
	// value and revision are those of NamespaceMeta, and head is its content.
	value    []byte
	revision int64
	head     meta.Namespace
	// last is the number of the log's last entry. first is the size of its first entry, later of the others.
	last         uint64
	first, later int
}

// readRecord returns meta.ErrNotFound if the namespace doesn't exist.
func (s *Store) readRecord(ctx context.Context, name string) (r record, err error) {
	key, log := s.keys.meta(name), s.keys.users(name)
	got, err := s.txn(ctx, "get "+key, nil,
		[]clientv3.Op{clientv3.OpGet(key), clientv3.OpGet(log, clientv3.WithPrefix())}, nil)
	if err != nil {
		return r, err
	}
	heads := got.Responses[0].GetResponseRange().Kvs
	if len(heads) == 0 {
		return r, fmt.Errorf("etcdmeta: change namespace %s: %w", name, meta.ErrNotFound)
	}
	r.value, r.revision = heads[0].Value, heads[0].ModRevision
	if r.head, err = decodeNamespace(name, r.value); err != nil {
		return r, err
	}
	var all meta.UserChanges
	for i, kv := range got.Responses[1].GetResponseRange().Kvs {
		var changes meta.UserChanges
		if r.last, err = strconv.ParseUint(strings.TrimPrefix(string(kv.Key), log), 10, 64); err == nil {
			err = json.Unmarshal(kv.Value, &changes)
		}
		if err != nil {
			return r, fmt.Errorf("%w: key %s: %w", meta.ErrCorrupt, kv.Key, err)
		}
		if all = append(all, changes...); i == 0 {
			r.first = len(kv.Value)
		} else {
			r.later += len(kv.Value)
		}
	}
	r.ns = r.head
	r.ns.ApplyUsers(all)
	return r, nil
}

// write returns the operations that replace a record by ns. They always write NamespaceMeta, so its revision
// stands for the log too.
func (l layout) write(r *record, ns *meta.Namespace) []clientv3.Op {
	put := func(head meta.Namespace) clientv3.Op {
		if r.value == nil {
			return clientv3.OpPut(l.meta(ns.Name), encode(head))
		}
		return clientv3.OpPut(l.meta(ns.Name), rewrite(r.value, r.head, head))
	}
	if ns.EventFormat < meta.UserLogFormat {
		return []clientv3.Op{put(*ns)}
	}
	head := ns.WithoutUsers()
	ops, next := []clientv3.Op{put(head)}, fmt.Sprintf("%s%020d", l.users(ns.Name), r.last+1)
	changes, inHead := ns.ChangedUsers(&r.ns), len(r.head.ChangedUsers(&head)) > 0
	if len(changes) == 0 && !inHead {
		return ops
	}
	if entry := encode(changes); !inHead && r.later+len(entry) <= max(r.first, leastRewrite) {
		return append(ops, clientv3.OpPut(next, entry))
	}
	ops = append(ops, clientv3.OpDelete(l.users(ns.Name), clientv3.WithRange(next)))
	if all := ns.ChangedUsers(&head); len(all) > 0 {
		ops = append(ops, clientv3.OpPut(next, encode(all)))
	}
	return ops
}

func applyUserChanges(b *meta.Builder, namespace, key string, c change) error {
	var changes meta.UserChanges
	if c.value != nil {
		if err := json.Unmarshal(c.value, &changes); err != nil {
			return err
		}
	}
	b.SetUserChanges(namespace, key, changes)
	return nil
}
