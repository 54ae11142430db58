package serve

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cluster/partition/intake"
)

// restoredServer serves Restored.
type restoredServer struct {
	replaypb.UnimplementedRestoredServer
	server *Server
}

// Read implements the service.
func (s restoredServer) Read(ctx context.Context, r *replaypb.RestoredRequest) (*replaypb.RestoredResponse, error) {
	return s.after(ctx, r, func(intake.Restored, context.Context) error { return nil })
}

// Mark implements the service.
func (s restoredServer) Mark(ctx context.Context, r *replaypb.RestoredRequest) (*replaypb.RestoredResponse, error) {
	return s.after(ctx, r, intake.Restored.Mark)
}

// Discard implements the service.
func (s restoredServer) Discard(ctx context.Context, r *replaypb.RestoredRequest) (*replaypb.RestoredResponse, error) {
	return s.after(ctx, r, intake.Restored.Discard)
}

// Release implements the service.
func (s restoredServer) Release(ctx context.Context, r *replaypb.RestoredRequest) (*replaypb.RestoredResponse, error) {
	return s.after(ctx, r, intake.Restored.Release)
}

// after returns a partition's state after a change, if this node leads it.
func (s restoredServer) after(ctx context.Context, r *replaypb.RestoredRequest,
	change func(intake.Restored, context.Context) error) (*replaypb.RestoredResponse, error) {
	t, err := s.server.leading(r.GetNamespace(), r.GetPartition())
	if err != nil {
		return nil, s.server.answer(err)
	}
	target, ok := t.Target.(interface{ Restored() intake.Restored })
	if !ok {
		return nil, status.Errorf(codes.Unimplemented, "replay: partition %s has no mark", named(t.namespace, t.number))
	}
	if err := change(target.Restored(), ctx); err != nil {
		return nil, s.server.answer(t.problem(err))
	}
	at, err := target.Restored().State(ctx)
	return &replaypb.RestoredResponse{Marked: at.Marked, Used: at.Used, Keys: at.Keys}, s.server.answer(t.problem(err))
}
