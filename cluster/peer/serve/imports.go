package serve

import (
	"context"
	"errors"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/zankv/zankv/cdc/client/problem"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cluster/partition"
	"github.com/zankv/zankv/cluster/store"
)

// Limits on the fields that an import stores.
const (
	maxImportStatus = 4 << 20
	maxImportName   = 64
)

// importServer serves Import.
type importServer struct {
	replaypb.UnimplementedImportServer
	server *Server
}

// Read implements the service.
func (s importServer) Read(ctx context.Context, r *replaypb.ImportRequest) (*replaypb.ImportState, error) {
	var at partition.ImportState
	err := s.atLeader(r.GetNamespace(), r.GetPartition(), func(m partition.Import) (err error) {
		at, err = m.State(ctx)
		return err
	})
	if err != nil {
		return nil, err
	}
	pb := &replaypb.ImportState{
		Owner: at.Owner, Status: at.Status, Finished: at.Finished, Keys: at.Keys, Libraries: at.Libraries,
		Possible: at.Possible, Checkpoints: map[string]*replaypb.ImportCheckpoint{},
	}
	for source, c := range at.Checkpoints {
		pb.Checkpoints[source] = importCheckpointPB(c)
	}
	return pb, nil
}

// Begin implements the service.
func (s importServer) Begin(ctx context.Context, r *replaypb.ImportRequest) (*replaypb.ImportState, error) {
	return s.after(ctx, r, func(m partition.Import) error { return m.Begin(ctx, r.GetOwner(), r.GetStatus()) })
}

// Note implements the service.
func (s importServer) Note(ctx context.Context, r *replaypb.ImportRequest) (*replaypb.ImportState, error) {
	mark := store.ImportMark{Owner: r.GetOwner(), Finished: r.GetFinished(), Status: r.GetStatus()}
	return s.after(ctx, r, func(m partition.Import) error { return m.Note(ctx, mark) })
}

// End implements the service.
func (s importServer) End(ctx context.Context, r *replaypb.ImportRequest) (*replaypb.ImportState, error) {
	return s.after(ctx, r, func(m partition.Import) error { return m.End(ctx, r.GetOwner()) })
}

// after returns a partition's state after a change of its mark.
func (s importServer) after(ctx context.Context, r *replaypb.ImportRequest, change func(partition.Import) error,
) (*replaypb.ImportState, error) {
	if r.GetOwner() == 0 || len(r.GetStatus()) > maxImportStatus {
		return nil, s.invalid("want an owner, and a status of at most %d bytes", maxImportStatus)
	}
	if err := s.atLeader(r.GetNamespace(), r.GetPartition(), change); err != nil {
		return nil, err
	}
	return s.Read(ctx, r)
}

// Apply implements the service.
func (s importServer) Apply(ctx context.Context, pb *replaypb.ImportBatch) (*replaypb.ImportResult, error) {
	in, err := s.decodeBatch(pb)
	if err != nil {
		return nil, err
	}
	var out partition.ImportResult
	err = s.atLeader(pb.GetNamespace(), pb.GetPartition(), func(m partition.Import) (err error) {
		out, err = m.Apply(ctx, in)
		return err
	})
	if err != nil {
		return nil, err
	}
	return importResultPB(out), nil
}

func (s importServer) decodeBatch(pb *replaypb.ImportBatch) (*partition.ImportBatch, error) {
	if pb.GetSource() == "" || max(len(pb.GetSource()), len(pb.GetReplicationId())) > maxImportName {
		return nil, s.invalid("want a source and a replication id of at most %d bytes", maxImportName)
	}
	from := pb.GetFrom()
	in := &partition.ImportBatch{
		Owner: pb.GetOwner(), Source: pb.GetSource(), Copy: pb.GetCopy(), ReplicationID: pb.GetReplicationId(),
		Resume: pb.GetResume(), From: store.ImportCheckpoint{
			Copy: from.GetCopy(), Offset: from.GetOffset(), Step: from.GetStep(), ReplicationID: from.GetReplicationId(),
		},
	}
	var ok bool
	if in.Units, ok = importUnits(pb.GetUnits()); !ok {
		return nil, s.invalid("a unit or a command is empty or malformed")
	}
	return in, nil
}

func importResultPB(out partition.ImportResult) *replaypb.ImportResult {
	return &replaypb.ImportResult{Checkpoint: importCheckpointPB(out.Checkpoint), Resume: out.Resume}
}

func importCheckpointPB(c store.ImportCheckpoint) *replaypb.ImportCheckpoint {
	return &replaypb.ImportCheckpoint{Copy: c.Copy, Offset: c.Offset, Step: c.Step, ReplicationId: c.ReplicationID}
}

func (s importServer) invalid(format string, args ...any) error {
	return s.server.answer(problem.New(problem.Invalid, "import: "+format, args...))
}

// atLeader runs a call if this node leads the partition, and returns its error as a status.
func (s importServer) atLeader(namespace string, number uint32, call func(partition.Import) error) error {
	t, err := s.server.leading(namespace, number)
	if err != nil {
		return s.server.answer(err)
	}
	target, ok := t.Target.(interface{ Import() partition.Import })
	if !ok {
		return status.Errorf(codes.Unimplemented, "import: partition %s takes none", named(namespace, number))
	}
	err = call(target.Import())
	if _, refused := errors.AsType[partition.ImportRefusal](err); refused {
		err = problem.New(problem.Refused, "%v", err)
	}
	return s.server.answer(t.problem(err))
}
