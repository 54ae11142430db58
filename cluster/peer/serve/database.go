package serve

import (
	"context"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/client/problem"
	"github.com/zankv/zankv/cdc/client/replaypb"
)

// OpenDatabase implements the service.
func (s *Server) OpenDatabase(ctx context.Context,
	req *replaypb.OpenDatabaseRequest) (*replaypb.OpenDatabaseResponse, error) {
	if s.opts.OpenDatabase == nil {
		return s.UnimplementedReplayServer.OpenDatabase(ctx, req)
	}
	if n := req.GetNumber(); n < 1 || n >= database.Count {
		return nil, s.answer(problem.New(problem.Invalid, "replay: database %d: want 1 to %d", n, database.Count-1))
	}
	err := s.opts.OpenDatabase(ctx, req.GetNamespace(), int(req.GetNumber()))
	return &replaypb.OpenDatabaseResponse{}, s.answer(err)
}
