package serve

import (
	"context"
	"errors"
	"time"

	"github.com/zankv/zankv/cdc/client/problem"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cluster/meta"
)

// freshWithin is how long List waits for etcd. A backup must work without it.
const freshWithin = time.Second

// Catalog is the cluster's metadata.
type Catalog interface {
	View() *meta.View
	Update(ctx context.Context, name string, change func(*meta.Namespace) error) (meta.Namespace, error)
}

// restoresServer serves Restores.
type restoresServer struct {
	replaypb.UnimplementedRestoresServer
	server *Server
}

// List implements the service.
func (s restoresServer) List(ctx context.Context, r *replaypb.ListRestoresRequest) (*replaypb.RestoresResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, freshWithin)
	defer cancel()
	catalog := s.server.opts.Catalog
	ns, err := catalog.Update(ctx, r.GetNamespace(), func(*meta.Namespace) error { return nil }) // only reads
	if err != nil {
		known := catalog.View().Namespaces[r.GetNamespace()]
		if known == nil {
			return nil, s.refusal(err)
		}
		ns = known.Namespace
	}
	answer := &replaypb.RestoresResponse{Records: map[string]*replaypb.RestoreRecord{}, Stale: err != nil}
	for id, one := range ns.Restores {
		answer.Records[id] = &replaypb.RestoreRecord{Run: one.Run, Began: one.Began, Plan: one.Plan}
	}
	return answer, nil
}

// Change implements the service.
func (s restoresServer) Change(ctx context.Context, r *replaypb.ChangeRestoreRequest,
) (*replaypb.RestoresResponse, error) {
	change := meta.RestoreChange{ID: r.GetId(), Run: r.GetRun(), Plan: r.GetPlan(), After: r.GetAfter()}
	_, err := s.server.opts.Catalog.Update(ctx, r.GetNamespace(), func(ns *meta.Namespace) (err error) {
		ns.Restores, err = ns.Restores.With(change, s.server.opts.Clock())
		return err
	})
	if err != nil {
		return nil, s.refusal(err)
	}
	return &replaypb.RestoresResponse{}, nil
}

func (s restoresServer) refusal(err error) error {
	kind := problem.Outcome
	switch {
	case errors.Is(err, meta.ErrNotFound):
		kind = problem.Unknown
	case errors.Is(err, meta.ErrStale):
		kind = problem.Superseded
	case errors.Is(err, meta.ErrTooManyRestores):
		kind = problem.Refused
	}
	return s.server.answer(problem.New(kind, "%v", err))
}
