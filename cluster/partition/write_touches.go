package partition

import (
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
)

// A touch is a write that isn't logged, such as HSET of an equal value. As in Redis, it fails the transactions that
// watch its key, and notifies subscribers. The leader does both, so no other replica needs to know of it.

// touches collects the touches of the request that is evaluated.
type touches struct {
	touchList
	bytes  int
	active bool // false outside a client's request or an import's unit
	// mergeFrom is the first mutation of the open batch that can only be reverted together with all later ones.
	mergeFrom int
}

// touchList holds touches in their order.
type touchList struct {
	writes []event.Mutation // without content
	after  []int            // for each, the number of the batch's mutations before it
}

func (t *touches) begin(b *batch) {
	if t.revert(0); cap(t.writes) > keptTouches {
		t.touchList = touchList{}
	}
	t.active, t.mergeFrom = true, len(b.ev.Mutations)
}

// keptTouches is the most touches whose memory is kept for the next request.
const keptTouches = 64

func (t *touches) end() { t.active = false }

// savepoint returns the argument with which revert returns to this moment.
func (t *touches) savepoint(b *batch) int {
	t.mergeFrom = len(b.ev.Mutations)
	return len(t.writes)
}

// revert drops the touches after the first n.
func (t *touches) revert(n int) {
	for i := n; i < len(t.writes); i++ {
		t.bytes -= mutationSize(&t.writes[i])
	}
	clear(t.writes[n:])
	t.writes, t.after = t.writes[:n], t.after[:n]
}

// Touch implements command.Toucher.
func (t *batchTx) Touch(m *event.Mutation) {
	all := &t.eval.touches
	if !all.active {
		return
	}
	own := *m
	own.Key, own.Value, own.Command = t.eval.flights.arena.copy(m.Key), nil, t.command
	all.writes, all.after = append(all.writes, own), append(all.after, len(t.eval.proposer.open.ev.Mutations))
	all.bytes += mutationSize(&own)
}

// mergeSketch puts the result of a PFADD into the key's last mutation, if that is a PFADD of the same transaction or
// script. Nobody can read the sketch in between, and each copy would take up to 12 KB of the event.
func (t *batchTx) mergeSketch(m *event.Mutation) (merged bool) {
	eval, b := t.eval, t.eval.proposer.open
	if t.command != "pfadd" || !eval.touches.active {
		return false
	}
	at := eval.flights.keys[string(m.Key)]
	if at.batch != b || at.mutation < eval.touches.mergeFrom || b.ev.Mutations[at.mutation].Command != t.command {
		return false
	}
	last := &b.ev.Mutations[at.mutation]
	b.Bytes += len(m.Value) - len(last.Value)
	last.Value = append(last.Value[:0], m.Value...)
	t.Touch(m)
	return true
}

// touchNow gives effect to the touches of a request whose answer depends on no batch.
func (eval *evaluator) touchNow(req *command.Request, wall int64) {
	writes := eval.touches.writes
	if len(writes) == 0 {
		return
	}
	eval.watched.noteTouches(writes)
	writers := appendWriters(nil, req, writes)
	invalidateTouched(eval.opts.Observer, writes, writers)
	eval.opts.Observer.OnApplied(&event.Event{Wall: wall, Mutations: writes}, writers, 0)
}

// touchWithBatch adds the touches of a request to the batch that answers it.
func (eval *evaluator) touchWithBatch(req *command.Request, b *batch) {
	t := &eval.touches
	if len(t.writes) == 0 {
		return
	}
	eval.watched.noteTouches(t.writes)
	for i := range t.writes {
		if m := &t.writes[i]; command.Modifies(m) {
			eval.flights.touched[asString(m.Key)] = b
		}
	}
	b.touches.writes, b.touches.after = append(b.touches.writes, t.writes...), append(b.touches.after, t.after...)
	b.touchers = appendWriters(b.touchers, req, t.writes)
	b.Bytes += t.bytes
}

// tellApplied reports an applied batch, with its touches between its mutations.
func (b *batch) tellApplied(to Observer, told int64) {
	t := &b.touches
	if len(t.writes) == 0 {
		to.OnApplied(&b.ev, b.writers, told)
		return
	}
	invalidateTouched(to, t.writes, b.touchers)
	all, from := make([]event.Mutation, 0, len(b.ev.Mutations)+len(t.writes)), 0
	for i, after := range t.after {
		all, from = append(append(all, b.ev.Mutations[from:after]...), t.writes[i]), after
	}
	ev := event.Event{Wall: b.ev.Wall, Mutations: append(all, b.ev.Mutations[from:]...)}
	to.OnApplied(&ev, append(b.touchers, b.writers...), told)
}

// invalidateTouched tells the clients that cache the keys through this node.
func invalidateTouched(to Observer, writes []event.Mutation, writers []command.Writer) {
	if !to.Tracked() {
		return
	}
	keys := make([][]byte, len(writes))
	for i := range writes {
		keys[i] = writes[i].Key
	}
	to.OnChange(keys, writers)
}
