package etcdmeta

import (
	"context"
	"encoding/json"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cluster/meta"
)

// tlsKey holds the modes of TLS. It sorts into the range of keys that the cluster's follower watches.
const tlsKey = "Encryption"

func applyTLS(b *meta.Builder, c change) error {
	var modes secure.Modes
	if c.value != nil {
		if err := json.Unmarshal(c.value, &modes); err != nil {
			return err
		}
	}
	b.SetTLS(modes)
	return nil
}

// SetTLS implements meta.Catalog. It replaces a value that can't be decoded.
func (s catalog) SetTLS(ctx context.Context, modes secure.Modes) error {
	if err := modes.Validate(); err != nil {
		return err
	}
	key := s.keys.prefix + tlsKey
	for {
		r, err := s.get(ctx, key)
		if err != nil {
			return err
		}
		var stored secure.Modes
		var revision int64
		if len(r.Kvs) > 0 {
			_ = json.Unmarshal(r.Kvs[0].Value, &stored)
			revision = r.Kvs[0].ModRevision
		}
		if modes.Changed <= stored.Changed {
			return nil
		}
		unchanged := []clientv3.Cmp{clientv3.Compare(clientv3.ModRevision(key), "=", revision)}
		done, err := s.txn(ctx, "put "+key, unchanged, []clientv3.Op{clientv3.OpPut(key, encode(modes))})
		if err != nil || done.Succeeded {
			return err
		}
	}
}

// SetTLS implements meta.Catalog.
func (s *Store) SetTLS(ctx context.Context, modes secure.Modes) error {
	return catalog{Store: s}.SetTLS(ctx, modes)
}
