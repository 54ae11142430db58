package partition

import (
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/monitoring/panics"
)

// reader holds the memory for the evaluation of a read. It is reused.
type reader struct {
	view stateView
	ctx  command.Context
	asOf bool // the request has a read point
}

// run evaluates the command, on a snapshot if asked.
func (rd *reader) run(snapshot bool) (err error) {
	defer panics.Catch(&err)
	if snapshot {
		moment, still := rd.view.store.Moment()
		rd.view.moment, rd.view.current = moment, still && rd.ctx.Spec.Scope == command.ScopeKeys
		rd.view.snap = rd.view.store.ClientSnapshot()
		defer func() {
			rd.view.snap.Close()
			rd.view.snap = nil
		}()
		if rd.asOf { // the snapshot may have later events than the read point
			state, err := rd.view.snap.State()
			if err != nil {
				return err
			}
			rd.ctx.Now = max(rd.ctx.Now, state.Wall)
		}
	}
	return rd.ctx.Evaluate()
}

var readers = sync.Pool{New: func() any { return new(reader) }}

// Read answers a read at once from applied state, on the caller's goroutine. It can do so if this
// replica leads with a valid lease, if it has reached the request's read point, or if the request
// accepts stale data. If it returns false, it did nothing: use Submit.
//
// The lease is checked before the state is read. So that state includes every write acknowledged
// before the call. Either this leader acknowledged the write, after applying it here, or an earlier
// leader did, and the write was applied here before this leader began to serve.
func (r *Replica) Read(req *command.Request) bool {
	if isTransaction(req) || req.Spec == command.WatchRead || req.Spec.Flags&command.Scripted != 0 {
		return false // only the replica's goroutine can run these
	}
	if r.Retired() || req.Spec.Flags&command.OnIndex != 0 { // such a step may take seconds
		return false
	}
	if r.refuseAll(&req.Reply) {
		req.Outcome = command.Answered
		return true
	}
	if !req.ReadStale && req.AsOf == 0 && r.leaseTerm() == 0 {
		return false
	}
	return r.readApplied(req)
}

// readApplied is Read for a request that may be answered from applied state.
func (r *Replica) readApplied(req *command.Request) bool {
	r.demand.note()
	rows := r.preloadRead(req)
	defer rows.Release()
	if len(req.Args) > keysForHelper && r.uncached.Load() && !r.SlowDisk() && severalKeys(req.Spec, len(req.Args)) {
		defer r.helpRead(req)()
	}
	r.hold()
	defer r.state.RUnlock()
	// Go inlines a function's defers only while defers times returns is at most 15. Beyond that,
	// each GET pays for calls into the runtime. So the other returns are in readLocked.
	return r.store != nil && r.readLocked(req, rows != nil)
}

// readLocked evaluates a read on the open store. The caller holds the state lock shared.
func (r *Replica) readLocked(req *command.Request, preloaded bool) bool {
	rd := readers.Get().(*reader)
	defer readers.Put(rd)
	rd.view.applier, rd.view.store = &r.applier, r.store
	if !preloaded && len(req.Args) > manyArgs {
		rd.view.late.req = req
	}
	c := &rd.ctx
	c.Spec, c.Args, c.Reply, c.View, c.Tx = req.Spec, req.Args, &req.Reply, &rd.view, nil
	if req.Spec.Flags&command.OnIndex != 0 {
		c.View = &indexView{&rd.view, &r.applier, time.Now()}
	}
	moment, still := r.store.Moment()
	rd.asOf, c.Now = req.AsOf != 0, req.AsOf
	if !rd.asOf {
		c.Now = r.Now().UnixMilli()
	}
	c.Now = max(c.Now, r.store.State().Wall)
	c.Random = rand.Uint64()
	r.configure(c)
	n := len(req.Reply.Buf)
	if req.Reply.Spill != nil {
		req.Reply.Spill = r.untilReplaced(req.Reply.Spill)
	}
	err := errTorn
	if needsSnapshot(req.Spec) || req.Reply.Spill != nil { // a part can't be taken back
		err = rd.run(true)
	} else if still || !severalKeys(req.Spec, len(req.Args)) {
		err = rd.run(false)
		if err == nil && severalKeys(req.Spec, len(req.Args)) && !r.store.Unchanged(moment) {
			err = errTorn
		}
	}
	if errors.Is(err, errTorn) {
		c.Hits, c.Misses = 0, 0
		req.Reply.Rewind(n)
		err = rd.run(true)
	}
	rd.view.late.end()
	var found lookups
	found.take(c)
	r.figures.countLookups(found)
	bug := notePanic(r.opts.Panics, err, req.Spec.Name, false)
	if bug != "" {
		*rd, err = reader{}, bug // the command may have left its scratch memory in any state
	}
	// a part is sent: the reply can't be completed or taken back
	if err != nil && req.Reply.Spilled() {
		req.Reply.Buf = req.Reply.Buf[:0]
		req.Outcome = command.Unknown
		return true
	}
	if bug != "" || errors.Is(err, command.ErrMemory) {
		req.Reply.Rewind(n)
		req.Reply.Error(err.Error())
	} else if err != nil {
		req.Reply.Rewind(n)
		if errors.Is(err, errReplaced) || errors.Is(err, engine.ErrCorrupt) && r.NoteDamage(err) {
			return false
		}
		req.Reply.Error("ERR the state can't be read: " + err.Error())
	}
	req.Outcome = command.Answered
	return true
}

// errReplaced ends a slow read when the store is about to be replaced or closed.
var errReplaced = errors.New("partition: the state that was read from is being replaced")

// untilReplaced passes parts of a reply on until the store is about to be replaced. A slow client
// must not hold up the replica.
func (a *applier) untilReplaced(spill func([]byte) error) func([]byte) error {
	return func(part []byte) error {
		if a.replacing.Load() {
			return errReplaced
		}
		return spill(part)
	}
}
