package compare

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/zeebo/xxh3"
	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/client/problem"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/peer/compare/comparepb"
	"github.com/zankv/zankv/cluster/store"
)

const (
	// maxCalls is how many calls read at the same time, and maxWaiting how many more wait for that.
	maxCalls, maxWaiting = 16, 4096
	// maxBuckets and maxKeys limit the size of an answer.
	maxBuckets = 1 << 16
	maxKeys    = 1 << 12
	// pageBytes is the size at which an answer with keys is sent.
	pageBytes = 256 << 10
)

// ErrUnknown means that the cluster has no such partition.
var ErrUnknown = errors.New("compare: no such namespace or partition")

// Partition is a replica of a partition.
type Partition interface {
	Leading() bool
	// Look calls read with a snapshot of the applied state.
	Look(ctx context.Context, read func(context.Context, *store.Snapshot) error) error
	// EventsAt returns the last event up to each time, or the zero Position if the log has none.
	EventsAt(times []int64) ([]event.Position, error)
}

// Directory finds this node's replicas.
type Directory interface {
	// Partition returns this node's replica of a partition, or nil if it has none, and the leader's
	// gRPC address, or "" if unknown. It returns ErrUnknown if there is no such partition.
	Partition(namespace string, number uint32) (p Partition, leader string, err error)
}

// Server serves Compare for one node.
type Server struct {
	comparepb.UnimplementedCompareServer
	dir     Directory
	free    chan struct{}
	waiting atomic.Int32
}

// NewServer returns a server for the replicas that dir finds.
func NewServer(dir Directory) *Server { return &Server{dir: dir, free: make(chan struct{}, maxCalls)} }

// Register adds the service to g.
func (s *Server) Register(g grpc.ServiceRegistrar) { comparepb.RegisterCompareServer(g, s) }

// awaitTurn takes a place in free. A tool asks all partitions at once, and a refusal would cost it a
// round trip.
func (s *Server) awaitTurn(ctx context.Context) error {
	defer s.waiting.Add(-1)
	if s.waiting.Add(1) > maxWaiting {
		return problem.New(problem.Overload, "compare: %d calls are waiting already", maxWaiting)
	}
	select {
	case s.free <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// led returns a partition that this node leads, and its name. The caller calls done when it has
// answered.
func (s *Server) led(ctx context.Context, namespace string, number uint32) (
	p Partition, name string, done func(), err error) {
	if err := s.awaitTurn(ctx); err != nil {
		return nil, "", nil, err
	}
	name = fmt.Sprintf("%.64q-%d", namespace, number)
	p, leader, err := s.dir.Partition(namespace, number)
	switch {
	case errors.Is(err, ErrUnknown):
		err = problem.New(problem.Unknown, "compare: there is no partition %s", name)
	case err == nil && (p == nil || !p.Leading()):
		err = &problem.Error{Kind: problem.Elsewhere, Leader: leader, What: "compare: this node doesn't lead partition " + name}
	}
	if err != nil {
		<-s.free
		return nil, name, nil, err
	}
	return p, name, func() { <-s.free }, nil
}

// look calls read with a snapshot of a partition that this node leads.
func (s *Server) look(ctx context.Context, scope *comparepb.Scope, read func(context.Context, *store.Snapshot) error) error {
	p, name, done, err := s.led(ctx, scope.GetNamespace(), scope.GetPartition())
	if err != nil {
		return err
	}
	defer done()
	return unread(ctx, name, p.Look(ctx, read))
}

// unread returns the error of reading a partition. Another node may be able to.
func unread(ctx context.Context, name string, err error) error {
	if _, known := problem.Of(err); err != nil && !known && ctx.Err() == nil {
		return &problem.Error{Kind: problem.Elsewhere, What: fmt.Sprintf("compare: partition %s can't be read: %v", name, err)}
	}
	return err
}

func digestOf(scope *comparepb.Scope) store.DigestOf {
	of := store.DigestOf{From: scope.GetFrom(), Watermark: scope.GetWatermark(), Wall: scope.GetWall(), Since: scope.GetSince(), Content: scope.GetContent()}
	if scope != nil && scope.To != nil {
		of.To = append([]byte{}, scope.To...)
	}
	return of
}

func checkBuckets(n uint32) error {
	if n > maxBuckets {
		return problem.New(problem.Invalid, "compare: %d buckets: want at most %d", n, maxBuckets)
	}
	return nil
}

// Bucket returns the bucket of a key.
func Bucket(key []byte, buckets uint32) uint32 { return uint32(xxh3.Hash(key) % uint64(buckets)) }

func appendSum(dst []byte, s store.Sum) []byte {
	return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(dst, s.Lo), s.Hi)
}

// Digests implements the service.
func (s *Server) Digests(ctx context.Context, req *comparepb.DigestsRequest) (*comparepb.DigestsResponse, error) {
	if err := checkBuckets(req.GetBuckets()); err != nil {
		return nil, err
	}
	resp := &comparepb.DigestsResponse{}
	err := s.look(ctx, req.GetScope(), func(ctx context.Context, snap *store.Snapshot) error {
		state, err := snap.State()
		if err != nil {
			return err
		}
		resp.Watermark, resp.Keys = state.Watermark, uint64(max(state.Keys, 0))
		of := digestOf(req.GetScope())
		if req.GetAhead() > 0 {
			from := of.From
			if of.To != nil {
				from = of.To
			}
			key, ok, err := snap.Ahead(from, int64(req.GetAhead()))
			if err != nil {
				return err
			}
			if ok {
				resp.Ahead = append([]byte{}, key...)
			}
		}
		if req.GetBuckets() == 0 {
			return nil
		}
		sums := make([]store.Sum, req.GetBuckets())
		err = snap.Digests(ctx, of, func(key []byte, hash store.Sum) {
			b := Bucket(key, req.GetBuckets())
			sums[b] = sums[b].Add(hash)
		})
		for _, sum := range sums {
			resp.Digests = appendSum(resp.Digests, sum)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return resp, nil
}

// Keys implements the service.
func (s *Server) Keys(req *comparepb.KeysRequest, stream grpc.ServerStreamingServer[comparepb.KeysResponse]) error {
	if err := checkBuckets(req.GetBuckets()); err != nil {
		return err
	}
	wanted := make([]bool, req.GetBuckets())
	for _, b := range req.GetWanted() {
		if b >= req.GetBuckets() {
			return problem.New(problem.Invalid, "compare: there is no bucket %d of %d", b, req.GetBuckets())
		}
		wanted[b] = true
	}
	if len(req.GetWanted()) == 0 {
		return nil
	}
	sums := map[string]store.Sum{}
	err := s.look(stream.Context(), req.GetScope(), func(ctx context.Context, snap *store.Snapshot) error {
		return snap.Digests(ctx, digestOf(req.GetScope()), func(key []byte, hash store.Sum) {
			if wanted[Bucket(key, req.GetBuckets())] {
				sums[string(key)] = sums[string(key)].Add(hash)
			}
		})
	})
	if err != nil {
		return err
	}
	return sendKeys(sums, stream)
}

func sendKeys(sums map[string]store.Sum, stream grpc.ServerStreamingServer[comparepb.KeysResponse]) error {
	page, size := &comparepb.KeysResponse{}, 0
	for key, sum := range sums {
		page.Keys, page.Digests = append(page.Keys, []byte(key)), appendSum(page.Digests, sum)
		if size += len(key) + 20; size < pageBytes {
			continue
		}
		if err := stream.Send(page); err != nil {
			return err
		}
		page, size = &comparepb.KeysResponse{}, 0
	}
	return stream.Send(page)
}
