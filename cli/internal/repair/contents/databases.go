package contents

import (
	"context"

	"github.com/zankv/zankv/cdc/client"
	"github.com/zankv/zankv/cluster/store"
)

// Databases returns the databases of l's namespace by number. Number 0 is l itself. It is the only
// one if l was opened by the name of a further database.
func (l *Live) Databases(ctx context.Context) (map[int]*Live, error) {
	top, err := l.Peer.Topology(ctx, l.Namespace)
	if err != nil {
		return nil, err
	}
	all := map[int]*Live{0: l}
	for _, d := range client.Databases(top, l.Namespace)[1:] {
		if all[d.Number], err = Open(ctx, l.Peer, d.Name); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// Empty stands for a database that a side doesn't have. The embedded Side gives only the names.
type Empty struct{ Side }

// Digests implements Side.
func (Empty) Digests(_ context.Context, _ Scope, buckets, _ uint32) ([]store.Sum, []byte, error) {
	return make([]store.Sum, buckets), nil, nil
}

// Ahead implements Side.
func (Empty) Ahead(context.Context, []byte, uint32) ([]byte, error) { return nil, nil }

// List implements Side.
func (Empty) List(context.Context, Scope, uint32, []uint32) (map[string]store.Sum, error) {
	return nil, nil
}

// States implements Side.
func (Empty) States(_ context.Context, _ Scope, keys [][]byte, _ uint32) ([]State, error) {
	return make([]State, len(keys)), nil
}
