package compare

import (
	"context"

	"github.com/zankv/zankv/cdc/client/problem"
	"github.com/zankv/zankv/cluster/peer/compare/comparepb"
)

// Positions implements the service.
func (s *Server) Positions(ctx context.Context, req *comparepb.PositionsRequest) (*comparepb.PositionsResponse, error) {
	if n := len(req.GetTimes()); n > maxKeys {
		return nil, problem.New(problem.Invalid, "compare: %d times: want at most %d", n, maxKeys)
	}
	p, name, done, err := s.led(ctx, req.GetNamespace(), req.GetPartition())
	if err != nil {
		return nil, err
	}
	defer done()
	all, err := p.EventsAt(req.GetTimes())
	if err != nil {
		return nil, unread(ctx, name, err)
	}
	resp := &comparepb.PositionsResponse{}
	for _, at := range all {
		resp.Positions = append(resp.Positions, &comparepb.Position{Term: at.Term, Index: at.Index})
	}
	return resp, nil
}
