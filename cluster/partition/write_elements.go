package partition

import (
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/store"
)

// flightElements holds the element rows of the open batch, for those keys whose elements are read.
// They are built on demand: a key whose elements nobody reads costs nothing, and each read adds
// only the mutations since the last one.
type flightElements struct {
	batch *batch
	rows  store.Overlay
	// upTo holds, by key, the last mutation that rows includes. Its strings point into the batch's
	// memory.
	upTo  map[string]int
	chain []int
	// applied reads the store of alone. live reads it overlaid with rows.
	applied, live *store.Snapshot
	of            *store.Store
}

// forget drops the rows, because mutations were reverted or the batch isn't open any more.
func (e *flightElements) forget() {
	if e.batch != nil {
		e.batch = nil
		e.rows.Reset()
		clear(e.upTo)
	}
}

// add extends the rows of a key up to its last mutation.
func (e *flightElements) add(key []byte, last flightKey) {
	if e.batch != last.batch {
		e.forget()
		e.batch = last.batch
	}
	b := last.batch
	upTo, ok := e.upTo[string(key)]
	if !ok {
		upTo = -1
	}
	e.chain = e.chain[:0]
	for at := last; at.batch == b && at.mutation > upTo; at = b.undo[at.mutation] {
		e.chain = append(e.chain, at.mutation)
	}
	if len(e.chain) == 0 {
		return
	}
	for i := len(e.chain) - 1; i >= 0; i-- {
		e.rows.Add(&b.ev.Mutations[e.chain[i]])
	}
	if e.upTo == nil {
		e.upTo = make(map[string]int)
	}
	e.upTo[asString(b.ev.Mutations[last.mutation].Key)] = last.mutation
}

// applied returns a view of applied state.
func (v *flightView) applied() *store.Snapshot {
	e := &v.eval.proposer.over
	if s := v.eval.applier.store; e.of != s {
		e.of, e.applied, e.live = s, s.Live(nil), s.Live(&e.rows)
	}
	return e.applied
}

// elements returns a view of a key's elements: applied state, overlaid with the open batch's
// changes of that key.
func (v *flightView) elements(key []byte) *store.Snapshot {
	e, applied := &v.eval.proposer.over, v.applied()
	at, ok := v.eval.flights.keys[string(key)]
	if !ok || at.batch != v.eval.proposer.open {
		return applied
	}
	v.dirty = true
	e.add(key, at)
	return e.live
}

// Element implements command.View.
func (v *flightView) Element(key []byte, m *event.Meta, sub []byte) (e command.Element, ok bool, err error) {
	from := v.elements(key)
	e, v.buf, ok, err = from.Element(v.buf[:0], key, m, sub)
	if err == nil && !ok && v.eval.peers.Replicates() {
		e.Version, v.buf, err = from.ElementTombstone(v.buf[:0], key, sub)
	}
	return e, ok, err
}
