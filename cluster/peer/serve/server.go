package serve

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"github.com/zankv/zankv/cdc/client/problem"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/partition"
	"github.com/zankv/zankv/cluster/partition/intake"
	"github.com/zankv/zankv/cluster/store"
)

// Options configure a Server. Zero values mean the defaults in parentheses.
type Options struct {
	// MemoryBytes limits the memory of ranges and chunks, from their arrival until they are
	// answered (256 MiB).
	MemoryBytes int64
	// MaxEventBytes is the node's max_event_bytes (64 MiB). The maximum size of a range or chunk
	// follows from it.
	MaxEventBytes int
	// Patience is how long a call waits for memory before it gets OVERLOAD (2 s).
	Patience time.Duration
	// Quiet is how long a call may send nothing (15 s). CallWithin is the deadline of the whole
	// call (5 min).
	Quiet, CallWithin time.Duration
	// MaxCalls limits the concurrent calls of Apply and ApplyMany (4096).
	MaxCalls int
	// OpenDatabase serves the call of that name (nil: the call is unimplemented).
	OpenDatabase func(ctx context.Context, namespace string, number int) error
	// StopLinks returns when no link carries a partition's changes to another cluster (nil: there are no links).
	StopLinks func(ctx context.Context, namespace string, partition uint32) error
	// Profiles serves the service of that name (nil: it is unimplemented).
	Profiles Profiles
	// Catalog serves the service Restores (nil: it is unimplemented).
	Catalog Catalog
	// Clock is the wall clock (time.Now). Only statistics and the records of restores use it.
	Clock  func() time.Time
	Logger *slog.Logger
}

// Server serves Replay and Conflicts for one node.
type Server struct {
	replaypb.UnimplementedReplayServer
	replaypb.UnimplementedConflictsServer
	dir       Directory
	opts      Options
	budget    *budget
	receivers sync.WaitGroup
	calls     atomic.Int64
	metrics   Metrics
	activity  activities
}

// NewServer returns a server for the node that dir describes.
func NewServer(dir Directory, o Options) *Server {
	o.MemoryBytes = cmp.Or(o.MemoryBytes, 256<<20)
	o.MaxEventBytes = cmp.Or(o.MaxEventBytes, 64<<20)
	o.Patience = cmp.Or(o.Patience, 2*time.Second)
	o.Quiet = cmp.Or(o.Quiet, 15*time.Second)
	o.CallWithin = cmp.Or(o.CallWithin, 5*time.Minute)
	o.MaxCalls = cmp.Or(o.MaxCalls, 4096)
	if o.Clock == nil {
		o.Clock = time.Now
	}
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	s := &Server{dir: dir, opts: o, budget: newBudget(o.MemoryBytes, o.Patience)}
	s.activity.init()
	return s
}

// Register adds the services to g.
func (s *Server) Register(g grpc.ServiceRegistrar) {
	replaypb.RegisterReplayServer(g, s)
	replaypb.RegisterConflictsServer(g, s)
	replaypb.RegisterLibrariesServer(g, libraryServer{server: s})
	replaypb.RegisterRestoredServer(g, restoredServer{server: s})
	replaypb.RegisterFullSyncsServer(g, fullSyncServer{server: s})
	replaypb.RegisterProfilesServer(g, profileServer{server: s})
	replaypb.RegisterImportServer(g, importServer{server: s})
	if s.opts.Catalog != nil {
		replaypb.RegisterRestoresServer(g, restoresServer{server: s})
	}
}

// Wait waits for the server's goroutines. Call it after the gRPC server has stopped.
func (s *Server) Wait() { s.receivers.Wait() }

// mostPlain returns the maximum decompressed size of a range or chunk: one event of the maximum
// size and its envelope.
func (s *Server) mostPlain() uint64 { return uint64(s.opts.MaxEventBytes)*9/8 + 1<<20 }

// named returns a partition's name for messages.
func named(namespace string, number uint32) string {
	return fmt.Sprintf("%s-%d", clean(namespace), number)
}

// here returns this node's replica, whether or not it leads.
func (s *Server) here(namespace string, number uint32) (t Target, leader string, err error) {
	t, leader, err = s.dir.Target(namespace, number)
	switch {
	case errors.Is(err, ErrUnknown):
		return nil, "", problem.New(problem.Unknown, "replay: cluster %s has no partition %s", s.dir.Cluster(), named(namespace, number))
	case err == nil && t == nil:
		err = s.elsewhere(namespace, number, leader, "has no replica of it")
	}
	return t, leader, err
}

// leading returns this node's replica if it leads, and otherwise an error that names the leader.
func (s *Server) leading(namespace string, number uint32) (*led, error) {
	t, leader, err := s.here(namespace, number)
	if err == nil && !t.Leading() {
		err = s.elsewhere(namespace, number, leader, "doesn't lead it")
	}
	if err != nil {
		return nil, err
	}
	return &led{Target: t, server: s, namespace: namespace, number: number}, nil
}

// receiving is leading for a sender's call. It refuses a sender that divides the keys as they were before a growth.
func (s *Server) receiving(namespace string, number uint32, from *replaypb.Sender) (*led, error) {
	t, err := s.leading(namespace, number)
	if err != nil {
		return nil, err
	}
	if d, ok := t.Target.(Divided); ok {
		if partitions, grown := d.Divided(); grown && from.GetTargetPartitions() != partitions {
			return nil, problem.New(problem.Unknown, "replay: namespace %s has grown to %d partitions, and the sender "+
				"doesn't know it: a syncer continues by itself, unless its release is before 1.2.0",
				clean(namespace), partitions)
		}
	}
	return t, nil
}

func (s *Server) elsewhere(namespace string, number uint32, leader, why string) error {
	next := "nobody is known to: ask again"
	if leader != "" {
		next = leader + " does"
	}
	return &problem.Error{
		Kind: problem.Elsewhere, Leader: leader, What: fmt.Sprintf("replay: partition %s: this node %s; %s", named(namespace, number), why, next),
	}
}

// Topology implements the service.
func (s *Server) Topology(ctx context.Context, req *replaypb.TopologyRequest) (*replaypb.TopologyResponse, error) {
	resp, err := s.dir.Topology(ctx, req.GetNamespace())
	if errors.Is(err, ErrUnknown) {
		err = problem.New(problem.Unknown, "replay: cluster %s has no namespace %s", s.dir.Cluster(), clean(req.GetNamespace()))
	}
	return resp, s.answer(err)
}

// senderCut is a sender with its namespace's partition count and hash, and the history of its log.
type senderCut struct {
	id         store.SenderID
	partitions uint32
	hash       string
	life       intake.Life
}

// sender validates a call's sender. cut: the sender must also give its partition count and hash.
func (s *Server) sender(pb *replaypb.Sender, cut bool) (senderCut, error) {
	id, err := checkSender(pb, cut)
	if err == nil {
		err = s.checkPeer(id.Cluster)
	}
	return senderCut{id: id, partitions: pb.GetPartitions(), hash: pb.GetHash(), life: lifeOf(pb)}, err
}

// place carries out a call that returns the sender's checkpoint.
func (s *Server) place(namespace string, number uint32, pb *replaypb.Sender, call func(*led, senderCut) (intake.SenderStatus, error)) (*replaypb.OpenResponse, error) {
	sender, err := s.sender(pb, true)
	if err != nil {
		return nil, s.answer(err)
	}
	t, err := s.receiving(namespace, number, pb)
	if err != nil {
		return nil, s.answer(err)
	}
	p, err := call(t, sender)
	if err != nil {
		return nil, s.answer(t.problem(err))
	}
	return s.placePB(&p), nil
}

// Open implements the service.
func (s *Server) Open(ctx context.Context, req *replaypb.OpenRequest) (*replaypb.OpenResponse, error) {
	return s.place(req.GetNamespace(), req.GetPartition(), req.GetSender(), func(t *led, sender senderCut) (intake.SenderStatus, error) {
		sender.life.Descent = descentOf(req.GetGrowth(), sender.partitions)
		return t.OpenSender(ctx, sender.id, sender.partitions, sender.hash, sender.life)
	})
}

// Begin implements the service.
func (s *Server) Begin(ctx context.Context, req *replaypb.BeginRequest) (*replaypb.OpenResponse, error) {
	var record *replaypb.SyncRecord
	begin := func(t *led, sender senderCut) (intake.SenderStatus, error) {
		b := &intake.Begin{
			Sender: sender.id, Life: sender.life, Base: positionOf(req.GetBase()), Time: req.GetTime(), Horizons: req.GetHorizons(), Gaps: gapsOf(req.GetGaps()), Anew: req.GetAnew(),
		}
		if err := checkBegin(b); err != nil {
			return intake.SenderStatus{}, err
		}
		// The full sync may be the sender's first request. So register the sender first.
		p, err := t.OpenSender(ctx, sender.id, sender.partitions, sender.hash, sender.life)
		if err != nil {
			return p, err
		}
		p.NeedsSync, p.Why = true, "a full sync is under way"
		p.Sender, err = t.BeginSync(ctx, b)
		record = begunPB(t.Target, sender.id.Cluster)
		return p, err
	}
	resp, err := s.place(req.GetNamespace(), req.GetPartition(), req.GetSender(), begin)
	if err == nil {
		resp.Sync = record
	}
	return resp, err
}

func checkBegin(b *intake.Begin) error {
	if b.Base.IsZero() {
		return problem.New(problem.Invalid, "replay: begin: a full sync without base")
	}
	if n := max(len(b.Horizons), len(b.Gaps)); n > maxHorizons {
		return problem.New(problem.Invalid, "replay: begin: horizons of %d clusters: want at most %d", n, maxHorizons)
	}
	for cluster := range b.Gaps {
		if _, ok := b.Horizons[cluster]; !ok {
			return problem.New(problem.Invalid, "replay: begin: a gap of cluster %.64q, which has no horizon", cluster)
		}
	}
	for cluster := range b.Horizons {
		if err := meta.ValidateClusterID(cluster); err != nil {
			return problem.New(problem.Invalid, "replay: begin: horizons: %v", err)
		}
	}
	return nil
}

// Adopt implements the service.
func (s *Server) Adopt(ctx context.Context, req *replaypb.AdoptRequest) (*replaypb.OpenResponse, error) {
	return s.place(req.GetNamespace(), req.GetPartition(), req.GetSender(), func(t *led, sender senderCut) (intake.SenderStatus, error) {
		position := positionOf(req.GetPosition())
		if position.IsZero() {
			return intake.SenderStatus{}, problem.New(problem.Invalid, "replay: adopt: no position is given")
		}
		p, err := t.AdoptSender(ctx, sender.id, sender.partitions, sender.hash, sender.life, position, req.GetTime())
		if err == nil {
			s.opts.Logger.Info("a position was adopted",
				"partition", named(t.namespace, t.number), "sender", sender.id.String(), "position", position.String())
		}
		return p, err
	})
}

// Forget implements the service.
func (s *Server) Forget(ctx context.Context, req *replaypb.ForgetRequest) (*replaypb.ForgetResponse, error) {
	sender, err := s.sender(req.GetSender(), false)
	if err != nil {
		return nil, s.answer(err)
	}
	t, err := s.leading(req.GetNamespace(), req.GetPartition())
	if err != nil {
		return nil, s.answer(err)
	}
	if err := t.ForgetSender(ctx, sender.id); err != nil {
		return nil, s.answer(t.problem(err))
	}
	s.opts.Logger.Info("a sender was forgotten", "partition", named(t.namespace, t.number), "sender", sender.id.String())
	return &replaypb.ForgetResponse{}, nil
}

// Confirm implements the service.
func (s *Server) Confirm(ctx context.Context, req *replaypb.ConfirmRequest) (*replaypb.ConfirmResponse, error) {
	if err := s.checkPeer(req.GetPeer()); err != nil {
		return nil, s.answer(err)
	}
	t, err := s.leading(req.GetNamespace(), req.GetPartition())
	if err != nil {
		return nil, s.answer(err)
	}
	if req.GetRemove() {
		err = t.RemovePeer(ctx, req.GetPeer())
		return &replaypb.ConfirmResponse{}, s.answer(t.problem(err))
	}
	since, err := t.ConfirmPeer(ctx, req.GetPeer(), req.GetTime())
	if err != nil {
		return nil, s.answer(t.problem(err))
	}
	// The origins are read first, so that they hold at the applied position.
	status, err := t.ReplicationStatus()
	if err != nil {
		return nil, s.answer(t.problem(err))
	}
	// Every change up to the state's clock is at its applied position or before it, whoever leads
	// afterwards.
	at, ok := t.State()
	if !ok {
		return nil, s.answer(t.problem(partition.ErrClosed))
	}
	var partitions uint32
	if d, ok := t.Target.(Divided); ok {
		partitions, _ = d.Divided()
	}
	return &replaypb.ConfirmResponse{
		Since: positionPB(since), Applied: positionPB(at.Applied), Time: at.Clock, History: uint64(at.History), Born: at.Born,
		Origins: originsPB(&status.Origins), Partitions: partitions,
	}, nil
}

// Places implements the service.
func (s *Server) Places(_ context.Context, req *replaypb.PlacesRequest) (*replaypb.PlacesResponse, error) {
	t, _, err := s.here(req.GetNamespace(), req.GetPartition())
	if err != nil {
		return nil, s.answer(err)
	}
	p, err := t.ReplicationStatus()
	if err != nil {
		return nil, s.answer((&led{Target: t, server: s, namespace: req.GetNamespace(), number: req.GetPartition()}).problem(err))
	}
	resp := s.placesPB(&p)
	for _, sync := range p.Syncs {
		resp.Syncs = append(resp.Syncs, syncPB(t, sync))
	}
	return resp, nil
}
