package partition

import (
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/engine/preload"
	"github.com/zankv/zankv/cluster/store"
)

// This file preloads rows on other goroutines than the replica's. DESIGN.md has the whole picture.

// SlowDisk reports whether Preload does anything at the moment.
func (a *applier) SlowDisk() bool {
	s := a.lastStore.Load()
	return s != nil && s.SlowDisk()
}

// Preload loads the rows of commands that are about to run into the caches, side by side.
func (a *applier) Preload(commands []command.Queued) {
	r := a.newRehearsal(rehearsedWalk)
	defer r.free()
	a.preload(func(rows *store.Snapshot) { r.run(rows, commands) }).Release()
}

// preloadRead loads the rows of a read that looks up several keys or elements. The caller releases the job.
func (a *applier) preloadRead(req *command.Request) *preload.Job {
	if !a.SlowDisk() {
		return nil
	}
	return a.rehearseRead(req, a.preload)
}

// rehearseRead is preloadRead with the function that runs the rehearsal.
func (a *applier) rehearseRead(req *command.Request, load func(func(*store.Snapshot)) *preload.Job) *preload.Job {
	const fewArgs = 4 // a name, a key, and two elements
	if req.Spec.Scope != command.ScopeKeys {
		return nil
	}
	several := severalKeys(req.Spec, len(req.Args)) || req.Spec.Flags&command.MovableKeys != 0
	if !several && len(req.Args) <= fewArgs {
		return nil
	}
	r := a.newRehearsal(rehearsedWalk)
	defer r.free()
	if !several {
		r.walked = 0 // a single walk overlaps with nothing
	}
	return load(func(rows *store.Snapshot) { r.run(rows, []command.Queued{{Spec: req.Spec, Args: req.Args}}) })
}

// latePreload preloads a long read whose own first lookups show that the disk is slow.
type latePreload struct {
	req *command.Request // nil if there is nothing to do
	job *preload.Job
}

// beforeLookup is called with the state lock, which the read keeps while it waits for the disk.
func (p *latePreload) beforeLookup(v *stateView) {
	if p.req != nil {
		p.maybeLoad(v)
	}
}

func (p *latePreload) maybeLoad(v *stateView) {
	if v.store.SlowDisk() {
		*p = latePreload{job: v.applier.rehearseRead(p.req, v.store.Preload)}
	}
}

func (p *latePreload) end() {
	p.job.Release()
	*p = latePreload{}
}

// preload is store.Store.Preload for a caller that doesn't hold the state lock.
func (a *applier) preload(work func(rows *store.Snapshot)) *preload.Job {
	s := a.lastStore.Load()
	if s == nil || !s.SlowDisk() {
		return nil
	}
	job := s.NewJob(preload.Foreground)
	a.rehearse(s, job, work)
	return job
}

// rehearse loads the rows that work reads. It holds the state lock for the work, but not while it waits for the disk.
func (a *applier) rehearse(s *store.Store, job *preload.Job, work func(rows *store.Snapshot)) {
	rows := s.Cached(job)
	job.Rehearse(func() {
		a.state.RLock()
		defer a.state.RUnlock()
		if a.store == s {
			work(rows)
		}
	})
}
