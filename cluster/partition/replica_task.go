package partition

import (
	"context"
	"fmt"

	"github.com/zankv/zankv/cluster/command"
)

// task is work for the replica's goroutine that isn't a client's command. It waits for its turn in
// a lane of its own, as commands do.
type task struct {
	ctx context.Context // the caller's; the task isn't evaluated after it has ended
	// spec holds the flags that decide when the task is admitted. A writing task may be a barrier.
	spec *command.Spec
	// free reports whether the task may be evaluated yet. nil means yes.
	free func() bool
	// keys visits the keys that the task writes, until visit returns false. nil means no keys.
	keys func(visit func(key []byte) bool)
	// run evaluates the task. The answer then depends on the open batch, or is given as for a read.
	run func(l *queuedLane, req *command.Request)
	// refused is the reason why the task wasn't carried out. It is answered like a read, so that a
	// deposed leader can't refuse.
	refused error
	// gone: the caller has returned, so nothing borrowed from it may be read. The replica's
	// goroutine owns this field.
	gone bool
}

var (
	readTask    = &command.Spec{Name: "place", Flags: command.ReadOnly}
	writeTask   = &command.Spec{Name: "replay", Flags: command.Write}
	barrierTask = &command.Spec{Name: "replay", Flags: command.Write | command.Barrier}
)

// runTask has a task evaluated in its turn, and waits for the outcome. After it returns, the
// replica reads nothing that belongs to the task. Errors are ErrNotLeader, ErrUnknownOutcome,
// ErrClosed, and the task's own.
func (r *Replica) runTask(ctx context.Context, e *task) error {
	e.ctx = ctx
	done := make(chan struct{})
	req := &command.Request{Spec: e.spec}
	l := &queuedLane{reqs: []*command.Request{req}, task: e, uncounted: true, done: func() { close(done) }}
	r.box.call(func() { r.lead.evaluateLanes([]*queuedLane{l}) })
	select {
	case <-done:
	case <-r.done:
		return ErrClosed
	case <-ctx.Done():
		if !r.leaveTask(e, done) {
			return fmt.Errorf("%w: %w", ErrUnknownOutcome, ctx.Err())
		}
	}
	switch {
	case req.Outcome == command.Elsewhere && ctx.Err() != nil:
		return fmt.Errorf("%w: %w", ErrUnknownOutcome, ctx.Err())
	case req.Outcome == command.Elsewhere:
		return fmt.Errorf("%w; replica %d does", ErrNotLeader, req.Leader)
	case req.Outcome == command.Unknown:
		return ErrUnknownOutcome
	}
	return e.refused
}

// leaveTask returns when the replica's goroutine won't read the task any more. It reports whether
// the task was answered by then.
func (r *Replica) leaveTask(e *task, done chan struct{}) (answered bool) {
	left := make(chan struct{})
	r.box.call(func() {
		e.gone, r.lead.retry = true, true
		close(left)
	})
	select {
	case <-done:
		return true
	case <-r.done:
	case <-left:
	}
	select {
	case <-done:
		return true
	default:
		return false
	}
}

// admitsTask reports whether a task and its keys are free, so that it may be evaluated.
func (ld *leader) admitsTask(e *task) bool {
	if e.gone {
		return true
	}
	if e.free != nil && !e.free() {
		return false
	}
	free := true
	if e.keys != nil && len(ld.flights.keys)+len(ld.waitedFor) > 0 {
		e.keys(func(key []byte) bool {
			free = ld.keyFree(key)
			return free
		})
	}
	return free
}

// runTaskNow evaluates an admitted task.
func (ld *leader) runTaskNow(l *queuedLane, req *command.Request) {
	if l.task.gone || l.task.ctx.Err() != nil {
		elsewhere(req, ld.replies.leader)
		l.resolve(req, command.Elsewhere)
		return
	}
	l.task.run(l, req)
}

// refuseTask ends a task that changes nothing; why is nil if it succeeded.
func (ld *leader) refuseTask(l *queuedLane, req *command.Request, why error) {
	l.task.refused = why
	ld.answerRead(l, req)
}

// answerWithBatch makes a task's answer depend on the open batch, which holds its changes. It
// closes the batch if that is full or a barrier.
func (p *proposer) answerWithBatch(l *queuedLane, req *command.Request, b *batch) {
	b.answers = append(b.answers, answer{lane: l, req: req})
	l.last = b
	if req.Spec.Flags&command.Barrier != 0 {
		p.flights.makeBarrier(b)
	}
	p.closeFull(b)
}
