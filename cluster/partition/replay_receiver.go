package partition

import (
	"context"
	"fmt"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/engine/preload"
	"github.com/zankv/zankv/cluster/multiraft"
	"github.com/zankv/zankv/cluster/partition/intake"
	"github.com/zankv/zankv/cluster/store"
)

// tickPeers lets the Receiver add its periodic changes to the open batch.
func (ld *leader) tickPeers(now time.Time) error {
	if !ld.servingNow() || !ld.hasRoom() {
		return nil
	}
	ld.proposer.takeBackOffer()
	defer ld.proposer.offerBatch()
	return ld.peers.Tick(now)
}

// receiverCore is the replica as its Receiver sees it.
type receiverCore struct{ r *Replica }

var specs = [...]*command.Spec{intake.Reads: readTask, intake.Writes: writeTask, intake.Barrier: barrierTask}

// Run implements Tasks.
func (c receiverCore) Run(ctx context.Context, t *intake.Task) error {
	if t.Kind != intake.Reads && c.r.group.Space() != multiraft.SpaceEnough {
		return fmt.Errorf("%w: %s", ErrUnknownOutcome, c.r.spaceText()) // the sender tries again
	}
	return c.r.runTask(ctx, &task{spec: specs[t.Kind], free: t.Free, keys: t.Keys, run: func(l *queuedLane, req *command.Request) {
		before := 0
		if b := c.r.proposer.open; b != nil {
			before = len(b.ev.Mutations)
		}
		ending, err := t.Run()
		if t.Kind == intake.Barrier && ending == intake.Written && err == nil {
			c.r.evaluator.memo.noteLibraries(c.r.proposer.open)
		}
		c.end(l, req, ending, err, before)
	}})
}

// end ends the evaluation of a task. The open batch had as many mutations before it.
func (c receiverCore) end(l *queuedLane, req *command.Request, ending intake.Ending, err error, before int) {
	r := c.r
	if err != nil {
		if _, refused := err.(*intake.ReplayError); !refused {
			r.opts.Fatal(err)
		}
		r.lead.refuseTask(l, req, err)
		return
	}
	switch ending {
	case intake.Unchanged:
		r.lead.answerRead(l, req)
	case intake.Written:
		r.lead.noteChanges(r.proposer.open, before)
		r.proposer.answerWithBatch(l, req, r.proposer.open)
	case intake.Again:
		l.postpone(req)
	case intake.Apart:
		l.postpone(req)
		r.proposer.closeBatch()
	case intake.Outdated:
		elsewhere(req, 0)
		l.resolve(req, command.Elsewhere)
	}
}

// Read implements Tasks.
func (c receiverCore) Read(f func(*store.Store) error) error { return c.r.read(f) }

// SlowDisk implements Tasks.
func (c receiverCore) SlowDisk() bool { return c.r.SlowDisk() }

// Preload implements Tasks.
func (c receiverCore) Preload(rehearse func(*store.Snapshot)) *preload.Job {
	return c.r.preload(rehearse)
}

// LogsOldValues implements Tasks.
func (c receiverCore) LogsOldValues() bool { return c.r.oldValues.Load() }

// Leading implements Tasks.
func (c receiverCore) Leading() bool { return c.r.Leading() }

// Store implements View.
func (c receiverCore) Store() *store.Store { return c.r.store }

// Meta implements View.
func (c receiverCore) Meta(key []byte) (event.Meta, bool, error) { return c.r.evaluator.view.Meta(key) }

// Element implements View.
func (c receiverCore) Element(key []byte, m *event.Meta, sub []byte) (command.Element, bool, error) {
	return c.r.evaluator.view.Element(key, m, sub)
}

// Rows implements View.
func (c receiverCore) Rows(key []byte) *store.Snapshot { return c.r.evaluator.view.elements(key) }

// Open implements Writer.
func (c receiverCore) Open() *intake.Batch { return &c.r.evaluator.openBatch().Batch }

// OpenAbove implements Writer.
func (c receiverCore) OpenAbove(highest int64) bool {
	c.r.evaluator.openBatch()
	return c.r.proposer.above(highest)
}

// Emit implements Writer.
func (c receiverCore) Emit(m *event.Mutation, begins bool) { c.r.evaluator.emitReplayed(m, begins) }

// RemoveAll implements Writer.
func (c receiverCore) RemoveAll() {
	state, tx := c.r.store.State(), &c.r.evaluator.tx
	c.r.evaluator.openBatch()
	tx.command, tx.group = "flushdb", c.r.proposer.nextGroup
	c.r.proposer.nextGroup++
	before := event.Before{Expiring: uint64(state.Expiring)}
	tx.Emit(&event.Mutation{Op: event.OpRange, Count: uint64(state.Keys), Before: before})
}

// Rollback implements Writer.
func (c receiverCore) Rollback(n int) { c.r.evaluator.rollback(c.r.proposer.open, n) }

// Idle implements Writer.
func (c receiverCore) Idle() bool { return c.r.flights.count == 0 }

// ClosedToClients implements Writer.
func (c receiverCore) ClosedToClients() bool { return c.r.lead.role.SyncerOnly }
