package partition

import (
	"context"
	"strconv"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/store"
	"github.com/zankv/zankv/cluster/store/index"
)

// readsIndex reports whether a lane is a step that reads a secondary index. Such a step comes alone.
func readsIndex(reqs []*command.Request) bool {
	return len(reqs) == 1 && reqs[0].Spec.Flags&command.OnIndex != 0
}

// readIndex answers a step on the caller's goroutine. A query may take seconds, so the replica's goroutine
// only confirms that this replica leads, if there is no lease.
func (r *Replica) readIndex(req *command.Request) {
	if r.leaseTerm() == 0 {
		ctx, cancel := context.WithTimeout(context.Background(), r.opts.ProposalTimeout)
		defer cancel()
		confirm := func(l *queuedLane, req *command.Request) { r.lead.answerRead(l, req) }
		if r.runTask(ctx, &task{spec: readTask, run: confirm}) != nil {
			elsewhere(req, 0)
			return
		}
	}
	switch {
	case r.refuseAll(&req.Reply):
		req.Outcome = command.Answered
	case r.Retired() || !r.readApplied(req):
		elsewhere(req, 0)
	}
}

// indexView is the command.IndexView of a read on a snapshot.
type indexView struct {
	*stateView
	applier *applier
	began   time.Time
}

// Indexes implements command.IndexView.
func (v *indexView) Indexes() []*index.Definition { return v.store.Indexes() }

// Elapsed implements command.IndexView.
func (v *indexView) Elapsed() time.Duration { return time.Since(v.began) }

// Search implements command.IndexView.
func (v *indexView) Search(q *index.Query, share index.Share, now int64) (index.Answer, error) {
	var onLitter func(engine.Range)
	if c := v.applier.opts.Compactor; c != nil {
		onLitter = c.OnLitter
	}
	return v.snap.Search(&store.Search{
		Query: q, Share: share, Now: now, Elapsed: v.Elapsed, OnLitter: onLitter,
		Stop: func() error {
			if v.applier.replacing.Load() {
				return errReplaced
			}
			return nil
		},
	})
}

// PreloadHits implements command.IndexView.
func (v *indexView) PreloadHits(i int, hits []index.Hit) {
	v.snap.PreloadAhead(i, len(hits), func(rows *store.Snapshot, i int) { rows.TouchKey(hits[i].Key) })
}

// IndexStatus implements command.IndexView.
func (v *indexView) IndexStatus(name string, rows, now int64) (index.Status, error) {
	return v.snap.IndexStatus(name, rows, now)
}

// Indexes describes this replica's secondary indexes, without figures. The replica may be behind its
// leader. Indexes returns ErrClosed if it is closed.
func (a *applier) Indexes() (all []index.Status, err error) {
	err = a.read(func(s *store.Store) error {
		snap := s.Snapshot()
		defer snap.Close()
		for _, d := range s.Indexes() {
			st, err := snap.IndexStatus(d.Name, index.StateOnly, 0)
			if err != nil {
				return err
			}
			if len(st.Code) > 0 {
				all = append(all, st)
			}
		}
		return nil
	})
	return all, err
}

// IndexDigest returns a text that is equal in replicas with the same definitions of secondary indexes. It
// reads no disk and never waits: it returns "" while the store isn't open, or is being replaced.
func (a *applier) IndexDigest() string {
	if !a.state.TryRLock() {
		return ""
	}
	defer a.state.RUnlock()
	if a.store == nil {
		return ""
	}
	return strconv.FormatUint(a.store.IndexDigest(), 16)
}

// DefineIndex implements command.IndexDefiner.
func (v *flightView) DefineIndex(c index.Change) (time int64, problem string, err error) {
	eval := v.eval
	switch format := eval.settings.Load().EventFormat; {
	case format < event.IndexFormat:
		return 0, command.ErrIndexFormat, nil
	case format < index.FormatOf(c.Code):
		return 0, command.ErrIndexOptionsFormat, nil
	}
	time, problem, err = eval.peers.DefineIndex(&eval.proposer.open.Batch, c)
	v.dirty = v.dirty || time != 0
	return time, problem, err
}
