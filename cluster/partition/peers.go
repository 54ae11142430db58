package partition

import (
	"context"
	"fmt"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/multiraft"
	"github.com/zankv/zankv/cluster/partition/intake"
	"github.com/zankv/zankv/cluster/store"
)

// tickPeers lets the Receiver add its periodic changes to the open batch.
func (r *Replica) tickPeers(now time.Time) error {
	if !r.servingNow() || !r.hasRoom() {
		return nil
	}
	r.takeBackOffer()
	defer r.offerBatch()
	return r.peers.Tick(now)
}

// putOwn adds the change of an own row to the batch.
func (r *Replica) putOwn(b *batch, row event.OwnChange) { b.Put(row) }

// receiverCore is the replica as its Receiver sees it.
type receiverCore struct{ r *Replica }

var specs = [...]*command.Spec{intake.Reads: readTask, intake.Writes: writeTask, intake.Barrier: barrierTask}

// Run implements Tasks.
func (c receiverCore) Run(ctx context.Context, t *intake.Task) error {
	if t.Kind != intake.Reads && c.r.group.Space() != multiraft.SpaceEnough {
		return fmt.Errorf("%w: %s", ErrUnknownOutcome, c.r.spaceText()) // the sender tries again
	}
	return c.r.runTask(ctx, &task{spec: specs[t.Kind], free: t.Free, keys: t.Keys, run: func(l *lane, req *command.Request) {
		before := 0
		if b := c.r.lead.open; b != nil {
			before = len(b.ev.Mutations)
		}
		ending, err := t.Run()
		c.end(l, req, ending, err, before)
	}})
}

// end ends the evaluation of a task. The open batch had as many mutations before it.
func (c receiverCore) end(l *lane, req *command.Request, ending intake.Ending, err error, before int) {
	r := c.r
	if err != nil {
		if _, refused := err.(*intake.ReplayError); !refused {
			r.opts.Fatal(err)
		}
		r.refuseTask(l, req, err)
		return
	}
	switch ending {
	case intake.Unchanged:
		r.answerRead(l, req)
	case intake.Written:
		r.noteChanges(r.lead.open, before)
		r.answerWithBatch(l, req, r.lead.open)
	case intake.Again:
		r.postpone(l, req)
	case intake.Apart:
		r.postpone(l, req)
		r.closeBatch()
	case intake.Outdated:
		elsewhere(req, 0)
		r.resolve(answer{lane: l, req: req}, command.Elsewhere)
	}
}

// Read implements Tasks.
func (c receiverCore) Read(f func(*store.Store) error) error { return c.r.read(f) }

// Leading implements Tasks.
func (c receiverCore) Leading() bool { return c.r.Leading() }

// Store implements View.
func (c receiverCore) Store() *store.Store { return c.r.store }

// Meta implements View.
func (c receiverCore) Meta(key []byte) (event.Meta, bool, error) { return c.r.view.Meta(key) }

// Element implements View.
func (c receiverCore) Element(key []byte, m *event.Meta, sub []byte) (command.Element, bool, error) {
	return c.r.view.Element(key, m, sub)
}

// Rows implements View.
func (c receiverCore) Rows(key []byte) *store.Snapshot { return c.r.view.elements(key) }

// Open implements Writer.
func (c receiverCore) Open() *intake.Batch { return &c.r.openBatch().Batch }

// OpenAbove implements Writer.
func (c receiverCore) OpenAbove(highest int64) bool {
	r := c.r
	b := r.openBatch()
	if highest < b.ev.Time+int64(len(b.ev.Mutations)) {
		return true
	}
	r.clock.Observe(highest)
	if !b.empty() {
		r.closeBatch()
		return false
	}
	r.recycle(b)
	r.lead.open = nil
	return true
}

// Emit implements Writer.
func (c receiverCore) Emit(m *event.Mutation, begins bool) {
	r := c.r
	if begins {
		r.lead.nextGroup++
	}
	e, _ := r.addMutation(r.lead.open, m)
	e.Group, e.Origin = r.lead.nextGroup-1, r.arena.copyOrigin(m.Origin)
	r.view.ends.noteEmitted(e)
	if e.Op.OnElements() && !e.Whole && e.KeyVersion != e.Version {
		r.older.written(e.Key)
	}
}

// Rollback implements Writer.
func (c receiverCore) Rollback(n int) { c.r.rollback(c.r.lead.open, n) }

// Idle implements Writer.
func (c receiverCore) Idle() bool { return c.r.flights.count == 0 }
