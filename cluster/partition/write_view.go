package partition

import (
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/store"
)

// flightView is the state against which writes are evaluated: applied state, overlaid with the
// changes of the open batch. It never shows changes that other batches have in flight, because
// commands on those keys wait.
type flightView struct {
	eval *evaluator
	buf  []byte
	// dirty is set by a read of something that the open batch has changed.
	dirty bool
	ends  ends
}

// Meta implements command.View.
func (v *flightView) Meta(key []byte) (event.Meta, bool, error) {
	if at, ok := v.eval.flights.keys[string(key)]; ok && at.batch == v.eval.proposer.open {
		v.dirty = true
		m, ok := after(&at.batch.ev.Mutations[at.mutation])
		return m, ok, nil
	}
	if v.eval.applier.store.Vacant(key) {
		return event.Meta{}, false, nil
	}
	m, buf, ok, err := v.eval.applier.store.LiveMeta(v.buf[:0], key)
	if err == nil && !ok && v.eval.peers.Replicates() {
		m, buf, ok, err = v.applied().Tombstone(buf[:0], key)
	}
	v.buf = buf
	return m, ok, err
}

// Keys implements command.View on applied state. That is enough, because a request that walks over
// keys runs only when its lane has nothing in flight.
func (v *flightView) Keys(in command.Range, visit func([]byte, *event.Meta) bool) error {
	return v.applied().KeysIn(in, visit)
}

// Len implements command.View on applied state, like Keys.
func (v *flightView) Len() int64 {
	return v.eval.applier.store.State().Keys
}

// Expiring returns the number of keys with an expiry. FLUSHDB, a barrier, needs it.
func (v *flightView) Expiring() int64 { return v.eval.applier.store.State().Expiring }

// after returns the meta row that a mutation leaves, or false if it leaves none.
func after(m *event.Mutation) (event.Meta, bool) {
	if m.RemovesKey() {
		return removed(m)
	}
	meta := event.Meta{
		Type: m.Type, Version: m.Version, Floor: m.Floor, ExpireAt: m.ExpireAt, ExpiryVersion: m.ExpiryVersion,
		Generation: m.Generation, Count: m.Count, Value: m.Value,
	}
	switch {
	case m.Op.ChangesExpiry():
		meta.Version, meta.Value = m.Before.Version, m.Before.Value
	case m.Op.OnElements():
		meta.Version = m.KeyVersion
	}
	return meta, true
}

// removed returns the meta row of a key that a mutation has removed. Where tombstones are kept,
// that row says that the key is absent, and since which version.
func removed(m *event.Mutation) (event.Meta, bool) {
	if !m.Tombstone {
		return event.Meta{}, false
	}
	return event.Meta{Type: event.TypeNone, Version: store.LeftVersion(m), Floor: m.Floor, ExpireAt: m.ExpireAt, ExpiryVersion: m.ExpiryVersion}, true
}

// batchTx adds the mutations of one evaluation to the open batch.
type batchTx struct {
	eval    *evaluator
	command string
	group   uint32
}

// Emit implements command.Tx.
func (t *batchTx) Emit(m *event.Mutation) {
	if t.mergeSketch(m) {
		return
	}
	eval, b := t.eval, t.eval.proposer.open
	e, n := eval.addMutation(b, m)
	e.Group, e.Command = t.group, t.command
	command.Stamp(e, event.Version{Time: b.ev.Time + int64(n), Cluster: eval.proposer.clusters.Self})
	eval.view.ends.noteEmitted(e)
	eval.peers.Wrote(&b.Batch, e)
}

// emitReplayed adds another cluster's mutation to the open batch. With begins, it begins a group.
func (eval *evaluator) emitReplayed(m *event.Mutation, begins bool) {
	if begins {
		eval.proposer.nextGroup++
	}
	e, _ := eval.addMutation(eval.proposer.open, m)
	e.Group, e.Origin = eval.proposer.nextGroup-1, eval.flights.arena.copyOrigin(m.Origin)
	eval.view.ends.noteEmitted(e)
}

// addMutation copies a mutation into the open batch, which puts its key in flight.
func (eval *evaluator) addMutation(b *batch, m *event.Mutation) (e *event.Mutation, n int) {
	b.ev.Mutations = append(b.ev.Mutations, *m)
	n = len(b.ev.Mutations) - 1
	e = &b.ev.Mutations[n]
	arena := &eval.flights.arena
	e.Key, e.Value, e.Before.Value = arena.copy(m.Key), arena.copy(m.Value), arena.copy(m.Before.Value)
	e.Elements = arena.copyElements(m.Elements)
	last := eval.flights.keys[asString(e.Key)]
	b.undo = append(b.undo, last) // before the read below: after its panic, rollback needs an entry for each mutation
	if e.Before.Content = nil; last.batch != b && eval.logsOldValues() {
		e.Before.Content = eval.oldValue(b, e)
	}
	eval.flights.keys[asString(e.Key)] = flightKey{batch: b, mutation: n}
	b.Bytes += mutationSize(e)
	return e, n
}

// Sizes in the log of a mutation, and of an element in it, without keys and values: versions,
// numbers and lengths. These are upper bounds, not averages.
const (
	mutationOverhead = 64
	elementOverhead  = 36
)

// mutationSize returns the approximate size of a mutation in the log.
func mutationSize(m *event.Mutation) int {
	n := mutationOverhead + len(m.Key) + len(m.Value) + len(m.Before.Value) + len(m.Before.Content)
	for i := range m.Elements {
		n += elementOverhead + len(m.Elements[i].Sub) + len(m.Elements[i].Value)
	}
	return n
}

// rollback reverts all mutations of the batch after the first n.
func (eval *evaluator) rollback(b *batch, n int) {
	eval.peers.Revert(&b.Batch, n)
	eval.proposer.over.forget()
	eval.view.ends.forget()
	eval.ctx.Forget()
	eval.flights.revert(b, n)
	if b.empty() { // it is never proposed, so no answer may wait for it
		eval.view.dirty = false
	}
}
