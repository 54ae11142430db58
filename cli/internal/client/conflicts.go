package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/conflict"
)

// Row is a row of a partition's conflict log: a conflict or a diverged key.
type Row struct {
	Namespace string
	Partition uint32
	RowID     []byte
	Record    *conflict.Record
	Diverged  *conflict.Diverged
}

// ID returns the row's id for people.
func (r *Row) ID() conflict.ID {
	if r.Record != nil {
		return r.Record.ID
	}
	return r.Diverged.ID
}

// Key returns the key that the row is about.
func (r *Row) Key() []byte {
	if r.Record != nil {
		return r.Record.Key
	}
	return r.Diverged.Key
}

// Conflicts calls f with the rows of a partition's conflict log that pass the filter, in the log's
// order. limit bounds their number; 0 means no limit. All rows come in one stream. If it breaks,
// Conflicts continues after the last row. An error of f ends it.
func (c *Cluster) Conflicts(ctx context.Context, namespace string, number uint32, filter *replaypb.Filter, limit int, f func(*Row) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	req := &replaypb.ListRequest{Namespace: namespace, Partition: number, Filter: filter, Limit: uint32(max(limit, 0))}
	for {
		stream, resp, err := c.list(ctx, req)
		if err != nil || resp == nil {
			return Wrong(fmt.Sprintf("the conflict log of %s-%d", namespace, number), err)
		}
		for ; err == nil; resp, err = stream.Recv() {
			for _, r := range resp.Rows {
				row := &Row{Namespace: namespace, Partition: number, RowID: r.Id}
				if row.Record, row.Diverged, err = conflict.Row(r.Id, r.Value); err != nil {
					return fmt.Errorf("the conflict log of %s-%d: row %x: %w", namespace, number, r.Id, err)
				}
				if err := f(row); err != nil || req.Limit == 1 {
					return err
				}
				req.After, req.Limit = r.Id, max(req.Limit, 1)-1
			}
		}
		if errors.Is(err, io.EOF) {
			return nil
		}
	}
}

// list opens a stream at the leader, and returns it with its first answer. That is nil if no row passes.
func (c *Cluster) list(ctx context.Context, req *replaypb.ListRequest) (
	stream replaypb.Conflicts_ListClient, first *replaypb.ListResponse, err error) {
	err = c.AtLeader(ctx, req.Namespace, req.Partition, func(conn *grpc.ClientConn) (err error) {
		if stream, err = replaypb.NewConflictsClient(conn).List(ctx, req); err != nil {
			return err
		}
		if first, err = stream.Recv(); errors.Is(err, io.EOF) {
			return nil
		}
		return err
	})
	return stream, first, err
}

// purgedAtOnce is the number of row ids in a request. An id has at most 256 bytes.
const purgedAtOnce = 1 << 14

// Purge removes rows of a partition's conflict log by their row ids, and returns how many of them
// existed.
func (c *Cluster) Purge(ctx context.Context, namespace string, number uint32, rowIDs [][]byte) (removed uint64, err error) {
	for some := range slices.Chunk(rowIDs, purgedAtOnce) {
		err = c.AtLeader(ctx, namespace, number, func(conn *grpc.ClientConn) error {
			resp, err := replaypb.NewConflictsClient(conn).Purge(ctx, &replaypb.PurgeRequest{Namespace: namespace, Partition: number, Ids: some})
			removed += resp.GetRemoved()
			return err
		})
		if err != nil {
			return removed, Wrong(fmt.Sprintf("removing rows of the conflict log of %s-%d", namespace, number), err)
		}
	}
	return removed, nil
}
