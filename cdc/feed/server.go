package feed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/event/limits"
	"github.com/zankv/zankv/cdc/feed/feedpb"
)

// Sizes of a stream, in bytes.
const (
	batchBytes = 256 << 10
	// windowBytes is the amount of data that gRPC lets be in flight to a slow reader.
	windowBytes = 4 << 20
)

// Options configure a Server. The zero Options are good defaults.
type Options struct {
	// MaxStreams is the maximum number of subscriptions at the same time; 0 means 1024. Further
	// ones are refused, so that the client tries another replica.
	MaxStreams int
	// MaxSnapshots is the maximum number of snapshots at the same time; 0 means 16. While a
	// snapshot is open, the engine can't free overwritten data.
	MaxSnapshots int
	// Patience is how long a snapshot waits for a reader that accepts nothing; 0 means 10 minutes.
	Patience time.Duration
	// Bookmark is the interval at which an idle stream reports its position; 0 means every second.
	Bookmark time.Duration
	// Leaderless is how long a replica that knows no leader keeps an idle stream; 0 means 5 s.
	// Other replicas may have newer entries.
	Leaderless time.Duration
	// Linger is the minimum time between two batches at the end of the log, so that many small
	// batches don't slow down a busy partition; 0 means 20 ms. The first event after a pause is
	// sent at once.
	Linger time.Duration
	// PeerDial are additional dial options for asking other replicas.
	PeerDial []grpc.DialOption
}

// Server serves the feed of a directory's partitions. Register it on a gRPC server that was made
// with ServerOptions.
type Server struct {
	feedpb.UnimplementedFeedServer
	dir     Directory
	opts    Options
	metrics Metrics
	lookups chan struct{} // see admitSnapshot
}

// Metrics are counters and gauges since the server was made.
type Metrics struct {
	Streams   atomic.Int64 // currently served
	Snapshots atomic.Int64 // currently served
	Events    atomic.Uint64
	Bytes     atomic.Uint64
	Rows      atomic.Uint64 // rows of snapshots
}

// NewServer returns a server for the partitions that dir knows.
func NewServer(dir Directory, opts Options) *Server {
	opts.MaxStreams = cmp.Or(opts.MaxStreams, 1024)
	opts.MaxSnapshots = cmp.Or(opts.MaxSnapshots, 16)
	opts.Patience = cmp.Or(opts.Patience, 10*time.Minute)
	opts.Bookmark = cmp.Or(opts.Bookmark, time.Second)
	opts.Leaderless = cmp.Or(opts.Leaderless, 5*time.Second)
	opts.Linger = cmp.Or(opts.Linger, 20*time.Millisecond)
	return &Server{dir: dir, opts: opts, lookups: make(chan struct{}, max(opts.MaxSnapshots, 1))}
}

// Metrics returns the server's metrics.
func (s *Server) Metrics() *Metrics { return &s.metrics }

// Register adds the service to g.
func (s *Server) Register(g grpc.ServiceRegistrar) { feedpb.RegisterFeedServer(g, s) }

// ServerOptions returns the options that a gRPC server needs for feeds: messages up to the largest
// event, windows that keep a long-distance connection full, and permission for readers to check the
// connection every 10 seconds.
func ServerOptions() []grpc.ServerOption {
	return []grpc.ServerOption{
		grpc.MaxSendMsgSize(limits.Message),
		grpc.InitialWindowSize(windowBytes), grpc.InitialConnWindowSize(windowBytes),
		grpc.WriteBufferSize(batchBytes),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: 5 * time.Second, PermitWithoutStream: true}),
	}
}

// Subscribe serves one stream of events.
func (s *Server) Subscribe(req *feedpb.SubscribeRequest, stream grpc.ServerStreamingServer[feedpb.SubscribeResponse]) error {
	if n := s.metrics.Streams.Add(1); n > int64(s.opts.MaxStreams) {
		s.metrics.Streams.Add(-1)
		return status.Errorf(codes.ResourceExhausted, "feed: %d streams are served already; try another replica", s.opts.MaxStreams)
	}
	defer s.metrics.Streams.Add(-1)
	src, err := s.source(stream.Context(), req.Namespace, req.Partition)
	if err != nil {
		return toStatus(err)
	}
	sub := &subscription{server: s, src: src, req: req, stream: stream, compressor: compressor{wanted: req.Compress}}
	return toStatus(sub.serve(stream.Context()))
}

// source returns this node's replica. If the node has none, the error names the nodes that have
// one.
func (s *Server) source(ctx context.Context, namespace string, partition uint32) (Source, error) {
	src, err := s.dir.Source(namespace, partition)
	switch {
	case err == nil:
		return src, checkLed(ctx, src)
	case errors.Is(err, ErrUnknown):
		return nil, &Error{Kind: Unknown, What: fmt.Sprintf("feed %s-%d: %v", namespace, partition, err)}
	case errors.Is(err, ErrNotHere):
		addresses, err := s.replicas(ctx, namespace, partition)
		if err != nil {
			return nil, err
		}
		return nil, elsewhere(fmt.Sprintf("%s-%d", namespace, partition), "the partition", event.Position{}, addresses)
	}
	return src, err
}

func (s *Server) replicas(ctx context.Context, namespace string, partition uint32) ([]string, error) {
	all, err := s.dir.Partitions(ctx, namespace)
	if err != nil {
		return nil, err
	}
	for _, p := range all {
		if p.Number == partition {
			return p.Replicas, nil
		}
	}
	return nil, ErrUnknown
}

// Partitions returns a namespace's partitions from the directory.
func (s *Server) Partitions(ctx context.Context, req *feedpb.PartitionsRequest) (*feedpb.PartitionsResponse, error) {
	all, err := s.dir.Partitions(ctx, req.Namespace)
	if errors.Is(err, ErrUnknown) {
		err = &Error{Kind: Unknown, What: fmt.Sprintf("feed: namespace %q: %v", req.Namespace, err)}
	}
	if err != nil {
		return nil, toStatus(err)
	}
	resp := &feedpb.PartitionsResponse{}
	for _, p := range all {
		resp.Partitions = append(resp.Partitions, &feedpb.Partition{Number: p.Number, Leader: p.Leader, Replicas: p.Replicas})
	}
	return resp, nil
}

// Status returns the state of this node's replica and its log.
func (s *Server) Status(ctx context.Context, req *feedpb.StatusRequest) (*feedpb.StatusResponse, error) {
	src, err := s.source(ctx, req.Namespace, req.Partition)
	if err != nil {
		return nil, toStatus(err)
	}
	st, err := src.State()
	if err != nil {
		return nil, toStatus(err)
	}
	resp := &feedpb.StatusResponse{Oldest: feedpb.PositionOf(st.Oldest.LastEvent), Last: feedpb.PositionOf(st.Head.LastEvent), Applied: st.Applied.Index, History: uint64(st.History)}
	resp.OldestTime, err = firstTime(src, req.Namespace, req.Partition, st, st.Oldest)
	if truncated(err) {
		err = nil // the log was truncated meanwhile; 0 means unknown
	}
	if err == nil {
		err = holding(src, resp)
	}
	return resp, toStatus(err)
}

// firstTime returns the time of the first event after a mark, or 0 if there is none.
func firstTime(src Source, namespace string, partition uint32, st State, from Mark) (int64, error) {
	c := newLogScanner(src, namespace, partition, from, &st)
	defer c.close()
	found, err := c.next(st.Applied.Index)
	if !found || err != nil {
		return 0, err
	}
	return c.ev.Time, nil
}

// toStatus converts an error to a gRPC status. Any error that isn't an *Error is a problem of this
// replica only, so the reader tries another one.
func toStatus(err error) error {
	var problem *Error
	switch {
	case err == nil:
		return nil
	case errors.As(err, &problem):
		return problem.GRPCStatus().Err()
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return status.FromContextError(err).Err()
	case errors.Is(err, event.ErrCorrupt):
		return status.Error(codes.DataLoss, err.Error())
	}
	if _, ok := status.FromError(err); ok {
		return err
	}
	return status.Error(codes.Unavailable, err.Error())
}
