package serve

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/client/problem"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/partition"
	"github.com/zankv/zankv/cluster/partition/intake"
	"github.com/zankv/zankv/cluster/store"
)

// led is a replica that was the leader when the call came, with the names that its errors need.
type led struct {
	Target
	server    *Server
	namespace string
	number    uint32
}

// problem translates a replica's error for the caller. An error after which the change may have
// taken effect always becomes Outcome.
func (t *led) problem(err error) error {
	var named *problem.Error
	var refused *intake.ReplayError
	outcome := func() error {
		return &problem.Error{Kind: problem.Outcome,
			What: fmt.Sprintf("replay: %v: the outcome is unknown: open again to learn the position", err)}
	}
	switch {
	case err == nil, errors.As(err, &named):
		return err
	case errors.As(err, &refused):
		return t.refusal(refused)
	case errors.Is(err, partition.ErrUnknownOutcome), errors.Is(err, partition.ErrClosed):
		return outcome()
	case errors.Is(err, partition.ErrNotLeader):
		return t.moved()
	case errors.Is(err, intake.ErrMalformed):
		return problem.New(problem.Invalid, "replay: %v", err)
	}
	return outcome()
}

// moved returns the error that names the current leader.
func (t *led) moved() error {
	_, leader, err := t.server.dir.Target(t.namespace, t.number)
	if err != nil || t.Leading() {
		leader = "" // the leader is about to change, or this node leads again
	}
	return t.server.elsewhere(t.namespace, t.number, leader, "doesn't lead it any more")
}

func (t *led) refusal(e *intake.ReplayError) error {
	place := t.server.placePB(&intake.SenderStatus{Sender: e.Sender, NeedsSync: needsSync(e), MaxEventBytes: t.server.opts.MaxEventBytes})
	if place.NeedsSync {
		place.Why = e.What
	}
	return &problem.Error{
		Kind: problem.Kind(e.Refusal), Place: place, Offset: time.Duration(e.OffsetMS) * time.Millisecond,
		What: fmt.Sprintf("replay: partition %s: %s", named(t.namespace, t.number), e.What),
	}
}

func needsSync(e *intake.ReplayError) bool {
	return e.Refusal == intake.RefusedNeedsSync || e.Refusal == intake.RefusedHistory || e.Sender.Sync != nil || e.Sender.Reached == (store.MutationPosition{})
}

// answer turns an error into a gRPC status and counts it.
func (s *Server) answer(err error) error {
	var named *problem.Error
	switch {
	case err == nil:
		return nil
	case errors.As(err, &named):
		s.metrics.refused(named.Kind)
		if named.What != err.Error() { // the error was wrapped: send the whole text
			named = &problem.Error{Kind: named.Kind, Leader: named.Leader, Place: named.Place, Offset: named.Offset, What: err.Error()}
		}
		return named.GRPCStatus().Err()
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return status.FromContextError(err).Err()
	}
	if _, ok := status.FromError(err); ok {
		return err
	}
	return status.Error(codes.Internal, err.Error())
}

func (s *Server) placePB(p *intake.SenderStatus) *replaypb.OpenResponse {
	resp := &replaypb.OpenResponse{
		Cluster: s.dir.Cluster(), Reached: cursorPB(p.Sender.Reached), Time: p.Sender.Time, NeedsSync: p.NeedsSync, Why: p.Why,
		MaxEventBytes: uint64(max(p.MaxEventBytes, 0)), Watermark: p.Watermark, History: uint64(p.Sender.History),
		FollowsGrowths: true,
	}
	if p.Sender.Sync != nil {
		resp.Base, resp.Through = positionPB(firstBase(&p.Sender)), p.Sender.ResumeAfter()
	}
	return resp
}

// firstBase returns the position from which the log continues after the full sync in progress: the
// base of the first rows. Later rows may come from newer snapshots.
func firstBase(s *store.Sender) (base event.Position) {
	if len(s.Regions) > 0 {
		return s.Regions[0].Base
	}
	return s.Sync.Base
}

func (s *Server) placesPB(p *intake.ReplicationStatus) *replaypb.PlacesResponse {
	resp := &replaypb.PlacesResponse{
		Cluster: s.dir.Cluster(), Leading: p.Leading, Replicates: p.Replicates, Watermark: p.Watermark,
		ConflictRows: p.ConflictRows, ConflictBytes: p.ConflictBytes, Diverged: p.Diverged, Outcomes: p.Outcomes,
		Applied: positionPB(p.Applied), LastEvent: positionPB(p.LastEvent), History: uint64(p.Life.History), Born: p.Life.Born,
		Origins: originsPB(&p.Origins), Forgotten: originListPB(p.Forgotten),
	}
	for i := range p.Senders {
		one := &p.Senders[i]
		pb := &replaypb.SenderPlace{
			Sender: &replaypb.Sender{
				Cluster: one.ID.Cluster, Namespace: one.ID.Namespace, Partition: one.ID.Partition, Partitions: one.Partitions, Hash: one.Hash,
				History: uint64(one.History),
			},
			Reached: cursorPB(one.Reached), Time: one.Time, NeedsSync: one.NeedsSync,
		}
		for _, m := range one.Missing {
			pb.Missing = append(pb.Missing, &replaypb.Missing{Cluster: m.Cluster, Latest: m.Latest, Have: m.Have})
		}
		if one.Sync != nil {
			pb.Base, pb.Through = positionPB(firstBase(&one.Sender)), one.Sync.Through
			pb.CutKey = intake.CutKey(one.Sync)
		}
		resp.Senders = append(resp.Senders, pb)
	}
	for _, one := range p.Peers {
		resp.Peers = append(resp.Peers, &replaypb.Peer{Cluster: one.Cluster, Confirmed: one.Confirmed})
	}
	return resp
}
