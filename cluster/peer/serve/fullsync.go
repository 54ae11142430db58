package serve

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/client/problem"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cluster/partition/intake"
	"github.com/zankv/zankv/cluster/store"
)

// recording is a Target with records of its full syncs.
type recording interface {
	SyncRecords() intake.SyncRecords
	FirstIndex() uint64
	Mark(index uint64) (store.ChainMark, bool, error)
}

// fullSyncServer serves FullSyncs.
type fullSyncServer struct {
	replaypb.UnimplementedFullSyncsServer
	server *Server
}

var decisions = map[replaypb.DecideRequest_Decision]intake.Decision{
	replaypb.DecideRequest_HALT:   intake.Halt,
	replaypb.DecideRequest_ACCEPT: intake.Accept,
	replaypb.DecideRequest_RESUME: intake.Resume,
}

// Decide implements the service.
func (s fullSyncServer) Decide(ctx context.Context, r *replaypb.DecideRequest) (*replaypb.DecideResponse, error) {
	decision, known := decisions[r.GetDecision()]
	if !known {
		return nil, s.server.answer(problem.New(problem.Invalid, "replay: unknown decision %d", r.GetDecision()))
	}
	t, err := s.server.leading(r.GetNamespace(), r.GetPartition())
	if err != nil {
		return nil, s.server.answer(err)
	}
	target, ok := t.Target.(recording)
	if !ok {
		return nil, status.Errorf(codes.Unimplemented, "replay: %s has no records", named(t.namespace, t.number))
	}
	if err := target.SyncRecords().Decide(ctx, r.GetCluster(), decision, r.GetProgress()); err != nil {
		return nil, s.server.answer(t.problem(err))
	}
	// The caller writes old values next, and a link that began before the halt would carry them to the source.
	if stop := s.server.opts.StopLinks; decision == intake.Halt && stop != nil {
		if err := stop(ctx, t.namespace, t.number); err != nil {
			return nil, s.server.answer(problem.New(problem.Overload, "replay: the links from %s can't be stopped: %v",
				named(t.namespace, t.number), err))
		}
	}
	s.server.opts.Logger.Info("an operator has decided about a full sync", "partition", named(t.namespace, t.number),
		"source", clean(r.GetCluster()), "decision", r.GetDecision().String())
	return &replaypb.DecideResponse{}, nil
}

// syncPB describes a replica's record.
func syncPB(t Target, s intake.SyncState) *replaypb.SyncRecord {
	pb := &replaypb.SyncRecord{
		Cluster: s.Cluster, After: positionPB(s.After), Began: s.Began, Ended: s.Ended, Had: s.Had,
		Changed: s.Has(store.SyncChanged), Halted: s.Has(store.SyncHalted), Progress: s.Progress,
	}
	switch target, ok := t.(recording); {
	case s.Has(store.SyncFirst):
		pb.NoWayBack = "it is the first full sync, so the target had no data before it"
	case s.After.IsZero():
		pb.NoWayBack = "an earlier release has begun it, and didn't record where"
	case ok:
		before, _, err := target.Mark(target.FirstIndex() - 1)
		pb.NeedsBackup = err != nil || !before.LastEvent.IsZero()
	}
	return pb
}

// begunPB returns the record of the sync that a cluster has just begun or continued, or nil.
func begunPB(t Target, cluster string) *replaypb.SyncRecord {
	target, ok := t.(recording)
	if !ok {
		return nil
	}
	return syncPB(t, intake.SyncState{Cluster: cluster, SyncRecord: target.SyncRecords().Applied()[cluster]})
}
