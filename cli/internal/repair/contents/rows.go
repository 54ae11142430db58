package contents

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
)

// rowsWithin is how long Rows looks for a replica that is up to date.
const rowsWithin = 30 * time.Second

// KeyRows is a key as a full sync would send it: also if it has expired, and with its tombstones.
type KeyRows struct {
	Key  []byte
	Rows []event.Mutation
	Base *feed.SnapshotBase
}

// Rows calls visit once for each key, in any order and one call at a time. visit owns its argument. Up to release
// 1.2.0, a node sends all rows between the first key and the last.
func (l *Live) Rows(ctx context.Context, keys [][]byte, visit func(*KeyRows) error) error {
	if len(keys) == 0 {
		return nil
	}
	places, err := l.places(ctx)
	if err != nil {
		return err
	}
	wanted := map[uint32][][]byte{}
	for _, key := range slices.SortedFunc(slices.Values(keys), bytes.Compare) {
		number := l.cut.PartitionOf(key)
		wanted[number] = append(wanted[number], key)
	}
	var visiting sync.Mutex
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(feedsAtOnce)
	for number, keys := range wanted {
		group.Go(func() error {
			snapshot, err := feed.OpenSnapshot(ctx, feed.SnapshotConfig{
				Nodes: l.Peer.Nodes(), Namespace: l.Namespace, Partition: number, GiveUp: rowsWithin, Tombstones: true,
				AtLeast: positionOf(places[number].LastEvent), Partitions: l.cut.Partitions,
				Keys: keys, AfterKey: keys[0][:max(len(keys[0])-1, 0)],
			})
			if err != nil {
				return err
			}
			defer snapshot.Close()
			return pickRows(snapshot, keys, func(k *KeyRows) error {
				visiting.Lock()
				defer visiting.Unlock()
				return visit(k)
			})
		})
	}
	return group.Wait()
}

// feedsAtOnce is how many partitions Rows reads at the same time. Each has its own connection.
const feedsAtOnce = 256

// pickRows is Rows for the sorted keys of one partition.
func pickRows(snapshot *feed.SnapshotReader, keys [][]byte, visit func(*KeyRows) error) error {
	var rows []event.Mutation
	for _, key := range keys {
		k := &KeyRows{Key: key, Base: snapshot.Base()}
		for len(rows) == 0 || bytes.Compare(rows[0].Key, key) <= 0 {
			if len(rows) > 0 {
				if bytes.Equal(rows[0].Key, key) {
					k.Rows = append(k.Rows, Own(rows[0]))
				}
				rows = rows[1:]
				continue
			}
			more, _, err := snapshot.Next()
			if errors.Is(err, io.EOF) {
				break
			}
			if err != nil {
				return err
			}
			rows = more.Mutations
		}
		if err := visit(k); err != nil {
			return err
		}
	}
	return nil
}

// Own returns a mutation whose key, content and origin don't point into its reader's memory.
func Own(m event.Mutation) event.Mutation {
	m.Key, m.Value, m.Elements = bytes.Clone(m.Key), bytes.Clone(m.Value), slices.Clone(m.Elements)
	if m.Origin != nil {
		m.Origin = new(*m.Origin)
	}
	for i := range m.Elements {
		e := &m.Elements[i]
		e.Sub, e.Value = bytes.Clone(e.Sub), bytes.Clone(e.Value)
	}
	return m
}
