package contents

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed"
)

// rowsWithin is how long Rows looks for a replica that is up to date.
const rowsWithin = 30 * time.Second

// Rows calls visit once for each key, with a fold of its stored rows, even if it has expired. Only a full
// snapshot has such rows, so each partition is read from the first of its keys to the last.
func (l *Live) Rows(ctx context.Context, keys [][]byte, visit func(key []byte, rows *event.Fold) error) error {
	if len(keys) == 0 {
		return nil
	}
	places, err := l.Peer.Places(ctx, l.Namespace)
	if err != nil {
		return err
	}
	wanted := map[uint32][][]byte{}
	for _, key := range slices.SortedFunc(slices.Values(keys), bytes.Compare) {
		number := l.cut.PartitionOf(key)
		wanted[number] = append(wanted[number], key)
	}
	for number, keys := range wanted {
		last := places[number].LastEvent
		snapshot, err := feed.OpenSnapshot(ctx, feed.SnapshotConfig{
			Nodes: l.Peer.Nodes(), Namespace: l.Namespace, Partition: number, GiveUp: rowsWithin, Tombstones: true,
			AtLeast:  event.Position{Term: last.GetTerm(), Index: last.GetIndex()},
			AfterKey: keys[0][:max(len(keys[0])-1, 0)], Partitions: l.cut.Partitions,
		})
		if err != nil {
			return err
		}
		if err := errors.Join(pickRows(snapshot, keys, visit), snapshot.Close()); err != nil {
			return err
		}
	}
	return nil
}

// pickRows is Rows for the sorted keys of one partition.
func pickRows(snapshot *feed.SnapshotReader, keys [][]byte, visit func([]byte, *event.Fold) error) error {
	var rows []event.Mutation
	for _, key := range keys {
		var fold event.Fold
		for len(rows) == 0 || bytes.Compare(rows[0].Key, key) <= 0 {
			if len(rows) > 0 {
				if bytes.Equal(rows[0].Key, key) {
					fold.Apply(&rows[0])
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
		if err := visit(key, &fold); err != nil {
			return err
		}
	}
	return nil
}
