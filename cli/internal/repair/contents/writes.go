package contents

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cluster/peer/compare/comparepb"
)

// Made is a version that the cluster made.
type Made struct {
	Key  []byte
	Time int64 // ns
}

// Positions returns the places in the cluster's log at which versions were made, in their order, as
// CLUSTER/PARTITION TERM-INDEX. It returns "" for those that the log has no longer.
func (l *Live) Positions(ctx context.Context, versions []Made) ([]string, error) {
	positions := make([]string, len(versions))
	return positions, l.byPartition(ctx, len(versions), func(i int) []byte { return versions[i].Key }, func(ctx context.Context, number uint32, indexes []int) error {
		req := &comparepb.PositionsRequest{Namespace: l.Namespace, Partition: number}
		for _, i := range indexes {
			req.Times = append(req.Times, versions[i].Time)
		}
		return l.at(ctx, number, func(ctx context.Context, c comparepb.CompareClient, _ uint32) error {
			resp, err := c.Positions(ctx, req)
			if err != nil {
				return err
			}
			if len(resp.Positions) != len(indexes) {
				return ErrSum
			}
			for n, i := range indexes {
				if p := resp.Positions[n]; p.Index > 0 {
					positions[i] = fmt.Sprintf("%s/%d %s", l.cluster, number, event.Position{Term: p.Term, Index: p.Index})
				}
			}
			return nil
		})
	})
}

// filterKeys is how many keys a node accepts in a filter.
const filterKeys = 10_000

// Conflicts calls found for each row of the conflict log about one of the keys, and perhaps about others.
// Calls may overlap.
func (l *Live) Conflicts(ctx context.Context, keys [][]byte, diverged bool, found func(*client.Row)) error {
	patterns := map[uint32][]string{}
	for _, key := range keys {
		number := l.cut.PartitionOf(key)
		patterns[number] = append(patterns[number], pattern(key))
	}
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(partitionsAtOnce)
	for number, all := range patterns {
		for some := range slices.Chunk(all, filterKeys) { // each call reads the partition's whole log
			group.Go(func() error {
				filter := &replaypb.Filter{Keys: some, Diverged: diverged}
				return l.Peer.Conflicts(ctx, l.Namespace, number, filter, 0, func(r *client.Row) error {
					found(r)
					return nil
				})
			})
		}
	}
	return group.Wait()
}

// pattern returns a pattern that matches a key, and others only if the key isn't UTF-8, because a
// pattern must be.
func pattern(key []byte) string {
	var b strings.Builder
	for i, r := range string(key) {
		switch {
		case r == '\uFFFD' && !bytes.HasPrefix(key[i:], []byte("\uFFFD")): // not UTF-8
			b.WriteByte('?')
		case strings.ContainsRune(`*?[]\^-`, r):
			b.WriteByte('\\')
			b.WriteRune(r)
		default:
			b.WriteRune(r)
		}
	}
	return b.String()
}
