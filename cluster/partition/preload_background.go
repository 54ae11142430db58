package partition

import (
	"github.com/zankv/zankv/cluster/engine/preload"
	"github.com/zankv/zankv/cluster/store"
)

// trial is the job with which the replica's goroutine tries some work, and the store that it belongs to.
type trial struct {
	job *preload.Job
	of  *store.Store
}

// begin provides a job for a store. Work is tried on any disk, because that may turn out slow only during the work.
func (t *trial) begin(s *store.Store, priority preload.Priority) {
	if t.of != s { // a replaced store has released its jobs
		*t = trial{s.NewJob(priority), s}
	}
}

// backgroundReads keeps one kind of recurring work of the replica's goroutine from waiting for the disk.
type backgroundReads struct {
	trial
	loading bool
	waits   bool // the last step has missed
}

// loaded reports whether a step has missed, and can be repeated.
func (b *backgroundReads) loaded() bool { return b.waits && !b.loading }

// try runs a step, which must change nothing if it returns a miss. done is false then, and until the missed rows
// are loaded. The goroutine gets a new round when they are.
func (b *backgroundReads) try(a *applier, step func() error) (done bool, err error) {
	if b.loading {
		return false, nil
	}
	b.begin(a.store, preload.Background)
	err = a.store.Try(b.job, step)
	if b.waits = preload.IsMiss(err); !b.waits {
		b.job.Release()
	} else {
		err = nil
	}
	if job := b.job; job.Miss() != nil {
		b.loading = true
		a.tasks.Go(func() {
			job.Load()
			a.box.call(func() { b.loading = false })
		})
	}
	return !b.waits, err
}

// idle drops the loaded rows, because no step is due.
func (b *backgroundReads) idle() {
	if !b.loading {
		b.job.Release()
	}
}
