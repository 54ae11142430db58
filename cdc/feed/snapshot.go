package feed

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/feed/feedpb"
)

// Snapshot serves one stream of a partition's state.
func (s *Server) Snapshot(req *feedpb.SnapshotRequest, stream grpc.ServerStreamingServer[feedpb.SnapshotResponse]) error {
	done, err := s.admitSnapshot(stream.Context(), req)
	if err != nil {
		return err
	}
	defer done()
	src, err := s.source(stream.Context(), req.Namespace, req.Partition)
	if err != nil {
		return toStatus(err)
	}
	reader, err := openState(src, req)
	if err != nil {
		return toStatus(err)
	}
	defer reader.Close()
	out := &snapshot{server: s, req: req, stream: stream, reader: reader, cut: reader.Cut()}
	out.hold = holdLog(stream.Context(), src, out.cut.LastEvent.Index)
	defer out.hold.Release()
	out.compressor.wanted = req.Compress
	return toStatus(out.serve(src.ClusterID()))
}

// admitSnapshot bounds the open states. Single keys with their tombstones wait in their own queue, because a failback
// reads them in all partitions at once, while full syncs may last for hours.
func (s *Server) admitSnapshot(ctx context.Context, req *feedpb.SnapshotRequest) (done func(), err error) {
	if req.Tombstones && len(req.Keys) > 0 {
		select {
		case s.lookups <- struct{}{}:
			return func() { <-s.lookups }, nil
		case <-ctx.Done():
			return nil, status.FromContextError(ctx.Err()).Err()
		}
	}
	if n := s.metrics.Snapshots.Add(1); n > int64(s.opts.MaxSnapshots) {
		s.metrics.Snapshots.Add(-1)
		return nil, status.Errorf(codes.ResourceExhausted, "feed: %d snapshots are served already; try another replica",
			s.opts.MaxSnapshots)
	}
	return func() { s.metrics.Snapshots.Add(-1) }, nil
}

// openState opens a replica's state. It refuses a state that is older than the minimum position in
// the request.
func openState(src Source, req *feedpb.SnapshotRequest) (StateReader, error) {
	from, ok := src.(StateSource)
	if !ok {
		return nil, status.Error(codes.Unimplemented, "feed: this server has no snapshots")
	}
	if start, ok := src.(StartSource); ok && req.Start {
		return start.OpenStart()
	}
	reader, err := from.OpenState(req.AfterKey, req.Tombstones)
	if err != nil {
		return nil, err
	}
	if want, applied := req.AtLeast.Event(), reader.Cut().Applied; want.Index > applied.Index {
		reader.Close()
		return nil, ahead(fmt.Sprintf("%s-%d", req.Namespace, req.Partition), want, applied.Index)
	}
	if r, ok := reader.(interface{ Until(before []byte) }); ok && !req.Tombstones {
		r.Until(req.BeforeKey)
	}
	if r, ok := reader.(keySelector); ok && len(req.Keys) > 0 {
		r.Only(req.Keys)
	}
	if r, ok := reader.(interface{ Truncate(most uint64) }); ok && !req.Tombstones {
		r.Truncate(req.MostBytes)
	}
	return reader, nil
}

// keySelector is a StateReader that can read single keys.
type keySelector interface{ Only(keys [][]byte) }

// snapshot is one state that is being sent.
type snapshot struct {
	server *Server
	req    *feedpb.SnapshotRequest
	stream grpc.ServerStreamingServer[feedpb.SnapshotResponse]
	reader StateReader
	cut    Cut
	hold   Hold

	compressor compressor

	digest   rowsDigest
	rows     uint64
	keys     uint64
	key      []byte // key of the last row
	encoded  []byte // memory for the next rows; gRPC has copied a message when Send returns
	sent     time.Time
	timedOut atomic.Bool // the reader was too slow, and the state was closed
}

func (s *snapshot) serve(cluster string) error {
	base := &feedpb.SnapshotBase{
		Cluster: cluster, Namespace: s.req.Namespace, Partition: s.req.Partition, Position: feedpb.PositionOf(s.cut.LastEvent), Chain: s.cut.Chain[:],
		Applied: feedpb.PositionOf(s.cut.Applied), Names: s.cut.Names, WallMs: s.cut.Wall, Time: s.cut.Time, Keys: s.cut.Keys,
		Horizons: s.cut.Horizons, Tombstones: s.req.Tombstones, History: uint64(s.cut.History), Born: s.cut.Born, Gaps: make(map[string]*feedpb.Gap, len(s.cut.Gaps)),
	}
	base.Partitions, base.Checksums = s.cut.Partitions, s.req.Checksums
	_, canPick := s.reader.(keySelector)
	base.Picked = canPick && len(s.req.Keys) > 0
	for cluster, g := range s.cut.Gaps {
		base.Gaps[cluster] = &feedpb.Gap{After: g.After, Before: g.Before}
	}
	if r, ok := s.reader.(interface{ Libraries() ([][]byte, error) }); ok && s.req.Libraries {
		var err error
		if base.Libraries, err = r.Libraries(); err != nil {
			return err
		}
	}
	if r, ok := s.reader.(interface{ Indexes() ([][]byte, error) }); ok && s.req.Libraries {
		var err error
		if base.Indexes, err = r.Indexes(); err != nil {
			return err
		}
	}
	s.digest = newRowsDigest(s.cut.Chain, base.Checksums)
	if err := s.send(&feedpb.SnapshotResponse{Body: &feedpb.SnapshotResponse_Base{Base: base}}); err != nil {
		return err
	}
	for {
		rows, err := s.reader.Next()
		switch {
		case errors.Is(err, io.EOF):
			end := &feedpb.SnapshotEnd{Rows: s.rows, Digest: s.digest.sum, Keys: s.keys}
			if r, ok := s.reader.(interface{ Omitted() uint64 }); ok {
				end.Omitted = proto.Uint64(r.Omitted())
			}
			return s.send(&feedpb.SnapshotResponse{Body: &feedpb.SnapshotResponse_End{End: end}})
		case err != nil && s.timedOut.Load():
			return status.Errorf(codes.DeadlineExceeded, "feed %s-%d: the snapshot's reader read nothing for %s, "+
				"so the snapshot is dropped to free disk space",
				s.req.Namespace, s.req.Partition, s.server.opts.Patience)
		case err != nil:
			return err
		case len(rows) > 0 || time.Since(s.sent) > s.server.opts.Bookmark:
			if err := s.sendRows(rows); err != nil {
				return err
			}
		}
		if err := s.stream.Context().Err(); err != nil {
			return err
		}
	}
}

// sendRows sends rows. An empty message tells the reader that the scan goes on.
func (s *snapshot) sendRows(rows []event.Mutation) error {
	m := &feedpb.SnapshotRows{Count: uint32(len(rows))}
	if len(rows) > 0 {
		m.Event = event.Append(slices.Grow(s.encoded[:0], sizeOf(rows)), &event.Event{
			Format: event.FormatOf(rows), Time: s.cut.Time, Wall: s.cut.Wall, Term: s.cut.Applied.Term, Mutations: rows,
		})
		if cap(m.Event) <= keptBytes {
			s.encoded = m.Event
		}
		s.digest.add(m.Event)
		m.Event, m.PlainSize = s.compressor.compress(m.Event)
	}
	m.Digest = s.digest.sum
	s.count(rows)
	m.ReadingNs = max(int64(time.Since(s.sent)), 1)
	return s.send(&feedpb.SnapshotResponse{Body: &feedpb.SnapshotResponse_Rows{Rows: m}})
}

// sizeOf estimates the size of rows in the logged form.
func sizeOf(rows []event.Mutation) int {
	const ofEvent, ofRow, ofElement = 32, 96, 32
	n := ofEvent
	for i := range rows {
		n += ofRow + len(rows[i].Key) + len(rows[i].Value)
		for j := range rows[i].Elements {
			n += ofElement + len(rows[i].Elements[j].Sub) + len(rows[i].Elements[j].Value)
		}
	}
	return n
}

func (s *snapshot) count(rows []event.Mutation) {
	for i := range rows {
		if s.rows == 0 && i == 0 || string(s.key) != string(rows[i].Key) {
			s.keys++
			s.key = append(s.key[:0], rows[i].Key...)
		}
	}
	s.rows += uint64(len(rows))
	s.server.metrics.Rows.Add(uint64(len(rows)))
}

// send waits until gRPC accepts the message. If the reader accepts nothing for Options.Patience,
// send closes the state, because the engine can't free the disk space of overwritten data while it
// is open.
func (s *snapshot) send(m *feedpb.SnapshotResponse) error {
	tired := time.AfterFunc(s.server.opts.Patience, func() {
		s.timedOut.Store(true)
		s.reader.Close()
	})
	defer tired.Stop()
	if err := s.stream.Send(m); err != nil {
		return fmt.Errorf("feed %s-%d: send: %w", s.req.Namespace, s.req.Partition, err)
	}
	s.sent = time.Now()
	s.hold.Move(s.cut.LastEvent.Index)
	return nil
}
