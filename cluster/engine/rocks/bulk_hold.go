package rocks

import (
	"sync/atomic"

	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/engine/layer"
)

// A view keeps the layers of its moment in memory, also after RocksDB has their rows. No flush frees them, and a
// slow client or a backup may keep its view for hours. So such layers are counted apart from the memtables, and
// bulk loads use the memtables while there are too many (Engine.takesLayers).

// layerHold counts the users of one layer: its load, and the views that show any state of it.
type layerHold struct {
	shared *Shared
	users  atomic.Int32
	bytes  int64 // set by retire
}

// newLayerHold returns the hold of a new layer, with its load as the only user.
func newLayerHold(s *Shared) *layerHold {
	h := &layerHold{shared: s}
	h.users.Store(1)
	return h
}

// retire ends the load's use of a layer of so many bytes. New views must not get the layer any more.
func (h *layerHold) retire(bytes int) {
	h.bytes = int64(bytes)
	h.shared.layered.Add(-h.bytes)
	h.shared.retired.Add(h.bytes)
	h.release()
}

func (h *layerHold) release() {
	if h.users.Add(-1) == 0 {
		h.shared.retired.Add(-h.bytes)
	}
}

// heldStack is layers with their holds.
type heldStack struct {
	layer.Stack
	holds []*layerHold
}

// hold adds a user to each layer. Each must have one already.
func (s heldStack) hold() heldStack {
	for _, h := range s.holds {
		h.users.Add(1)
	}
	return s
}

func (s heldStack) release() {
	for _, h := range s.holds {
		h.release()
	}
}

// over is Stack.Over. The iterator holds the layers, because it may outlive its snapshot.
func (s heldStack) over(base engine.Iterator, lower, upper []byte) engine.Iterator {
	it := s.Over(base, lower, upper)
	if it == base {
		return base
	}
	return &holdingIterator{Iterator: it, layers: s.hold()}
}

type holdingIterator struct {
	engine.Iterator
	layers heldStack
}

func (it *holdingIterator) Close() {
	it.layers.release()
	it.layers = heldStack{}
	it.Iterator.Close()
}
