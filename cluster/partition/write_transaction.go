package partition

import (
	"bytes"
	"errors"
	"slices"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
)

// errNotQueued is the reply to a command in a transaction that no partition can evaluate.
const errNotQueued = "ERR this command isn't available within a transaction"

// runQueue evaluates all commands of a transaction into the open batch, or none if a watched key
// has changed. An error reply of one command is one of the replies. If runQueue returns an engine
// error, the caller reverts the mutations.
func (eval *evaluator) runQueue(req *command.Request, b *batch) error {
	b.whole = demands(req)&command.Barrier != 0
	holds, err := eval.watchesHold(req, b)
	if err != nil {
		return err
	}
	if !holds {
		req.Reply.NullArray()
		return nil
	}
	req.Reply.Array(len(req.Queue))
	for i := range req.Queue {
		if err := eval.runQueued(&req.Queue[i], req, b); err != nil {
			return err
		}
		if b.Bytes > eval.opts.MaxEventBytes {
			return nil // the caller reverts the mutations
		}
	}
	return nil
}

func (eval *evaluator) watchesHold(req *command.Request, b *batch) (bool, error) {
	c := eval.prepare(command.WatchRead, nil, nil, b)
	for i := range req.Watched {
		if watchedEmpty(req.Watched[i]) && eval.untouched() {
			continue
		}
		if holds, err := c.WatchHolds(&req.Watched[i]); err != nil || !holds {
			return false, err
		}
	}
	return true, nil
}

// runQueued evaluates one command of a transaction. If the command works in pages, all pages run at
// once, because a transaction is one event.
func (eval *evaluator) runQueued(q *command.Queued, req *command.Request, b *batch) error {
	part := &eval.part
	*part = command.Reply{Buf: part.Buf[:0], RESP3: req.Reply.RESP3, Account: req.Reply.Account}
	defer func() {
		if part.Release(); cap(part.Buf) > keptReply {
			part.Buf = nil
		}
	}()
	if q.Spec.Run == nil {
		req.Reply.Error(errNotQueued)
		return nil
	}
	eval.tx.command = q.Spec.Name
	before := len(b.ev.Mutations)
	if err := eval.runPages(q.Spec, q.Args, part, b); err != nil {
		return err
	}
	assertErrorChangesNothing(q.Spec, part, len(b.ev.Mutations)-before)
	req.Reply.Raw(part.Buf)
	return req.Reply.Err()
}

// keptReply is the largest reply buffer that is kept for reuse.
const keptReply = 1 << 20

// wholeView is the view of a transaction on the whole partition. That transaction runs alone, so
// there is nothing but applied state and its own batch. Unlike flightView, wholeView also shows the
// batch's changes to commands that walk over keys, and it hides the keys that a range delete has
// removed.
type wholeView struct {
	*flightView
	keys   [][]byte // sorted keys of the batch's mutations
	sorted int      // number of mutations that keys includes
	of     *batch
	err    error
}

// Meta implements command.View.
func (v *wholeView) Meta(key []byte) (event.Meta, bool, error) {
	at, ok := v.eval.flights.keys[string(key)]
	own := ok && at.batch == v.eval.proposer.open && at.batch.ev.Mutations[at.mutation].Op != event.OpRange
	if !own && v.eval.proposer.open.flushed {
		v.dirty = true
		return event.Meta{}, false, nil
	}
	return v.flightView.Meta(key)
}

// Len implements command.View.
func (v *wholeView) Len() int64 { return v.eval.applier.store.State().Keys + v.delta(1, 0) }

// Expiring implements command.ExpiringCounter.
func (v *wholeView) Expiring() int64 { return v.eval.applier.store.State().Expiring + v.delta(0, 1) }

// delta returns the open batch's change of the number of keys, multiplied by keys, plus that of the
// number of keys with an expiry, multiplied by expiring.
func (v *wholeView) delta(keys, expiring int64) (n int64) {
	for i := range v.eval.proposer.open.ev.Mutations {
		m := &v.eval.proposer.open.ev.Mutations[i]
		v.dirty = true
		if m.Op == event.OpRange {
			n -= keys*int64(m.Count) + expiring*int64(m.Before.Expiring)
			continue
		}
		n -= weigh(m.Before.Exists, m.Before.ExpireAt, keys, expiring)
		left, ok := after(m)
		n += weigh(ok && left.Type != event.TypeNone, left.ExpireAt, keys, expiring)
	}
	return n
}

func weigh(exists bool, expireAt, keys, expiring int64) int64 {
	switch {
	case !exists:
		return 0
	case expireAt != 0:
		return keys + expiring
	}
	return keys
}

// ownKeys returns the keys that the open batch has changed, sorted, within a range.
func (v *wholeView) ownKeys(in command.Range) [][]byte {
	b := v.eval.proposer.open
	if v.of != b || v.sorted != len(b.ev.Mutations) {
		v.keys = v.keys[:0]
		for i := range b.ev.Mutations {
			if m := &b.ev.Mutations[i]; m.Op != event.OpRange {
				v.keys = append(v.keys, m.Key)
			}
		}
		slices.SortFunc(v.keys, bytes.Compare)
		v.keys = slices.CompactFunc(v.keys, bytes.Equal)
		v.of, v.sorted = b, len(b.ev.Mutations)
	}
	keys := v.keys
	if in.To != nil {
		end, _ := slices.BinarySearchFunc(keys, in.To, bytes.Compare)
		keys = keys[:end]
	}
	at, _ := slices.BinarySearchFunc(keys, in.From, bytes.Compare)
	return keys[at:]
}

// Keys implements command.View on applied state, overlaid with the open batch.
func (v *wholeView) Keys(in command.Range, visit func([]byte, *event.Meta) bool) error {
	if in.Reverse { // only table scans do that, and scripts and transactions refuse them
		return errors.New("partition: a transaction can't walk over keys in reverse")
	}
	own := v.ownKeys(in)
	if len(own) > 0 {
		v.dirty = true
	}
	var err error
	more := true
	show := func(key []byte) {
		var m event.Meta
		var ok bool
		if m, ok, err = v.Meta(key); err == nil && ok && m.Type != event.TypeNone {
			more = visit(key, &m)
		}
		more = more && err == nil
	}
	if !v.eval.proposer.open.flushed {
		walked := v.flightView.Keys(in, func(key []byte, m *event.Meta) bool {
			for more && len(own) > 0 && bytes.Compare(own[0], key) < 0 {
				show(own[0])
				own = own[1:]
			}
			if !more {
				return false
			}
			if len(own) > 0 && bytes.Equal(own[0], key) {
				return true // the next step shows it
			}
			more = visit(key, m)
			return more
		})
		if walked != nil {
			return walked
		}
	}
	for ; more && len(own) > 0; own = own[1:] {
		show(own[0])
	}
	return err
}

// takeError returns and clears the error of an Emit.
func (v *wholeView) takeError() error {
	err := v.err
	v.err = nil
	return err
}

// wholeTx is the Tx for wholeView. Before a range delete, it removes the keys that its own batch
// has written, one by one. A range delete must not cover keys that the same event changes.
type wholeTx struct {
	*batchTx
	view *wholeView
	ctx  command.Context
}

// Emit implements command.Tx.
func (t *wholeTx) Emit(m *event.Mutation) {
	if m.Op != event.OpRange {
		t.batchTx.Emit(m)
		return
	}
	if err := t.removeOwn(); err != nil {
		t.view.err = err
		return
	}
	if n := t.view.Len(); n > 0 {
		m.Count, m.Before.Expiring = uint64(n), uint64(t.view.Expiring())
		t.batchTx.Emit(m)
	}
	t.eval.proposer.open.flushed = true
}

var del = command.Lookup([]byte("del"))

func (t *wholeTx) removeOwn() error {
	c := &t.ctx
	b := t.eval.proposer.open
	c.Spec, c.View, c.Tx, c.Now = del, t.view, t.batchTx, b.ev.Wall
	t.eval.peers.Prepare(c)
	c.Reply = &command.Reply{}
	for _, key := range slices.Clone(t.view.ownKeys(command.Range{})) {
		c.Args = [][]byte{[]byte(del.Name), key}
		if err := del.Run(c); err != nil {
			return err
		}
		if _, err := c.Expire(key); err != nil {
			return err
		}
	}
	return nil
}
