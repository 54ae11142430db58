package mem

import (
	"bytes"
	"math"

	"github.com/zankv/zankv/cluster/engine"
)

// iterator iterates over one tree. Each move searches from the root. That takes O(log n) and needs
// no stack, which a change of direction would have to rebuild.
type iterator struct {
	root         *node
	lower, upper []byte
	at           *node
	release      func()

	disk   *Disk
	cached bool // it ends at a miss
	passed int
	err    error
}

func newIterator(e *Engine, root *node, lower, upper []byte) engine.Iterator {
	return &iterator{
		root: root, lower: bytes.Clone(lower), upper: bytes.Clone(upper), release: e.countView(), disk: e.options.Disk,
	}
}

const forward, backward = false, true

// land moves to n if n lies within the bounds, otherwise the iterator becomes invalid.
func (it *iterator) land(n *node, reverse bool) bool {
	if n != nil && (bytes.Compare(n.key, it.lower) < 0 || len(it.upper) > 0 && bytes.Compare(n.key, it.upper) >= 0) {
		n = nil
	}
	if it.at, it.err = n, nil; it.disk.lacks(n) {
		it.miss(reverse)
	}
	if it.at != nil {
		it.passed += len(n.key) + len(n.value)
	}
	return it.at != nil
}

// miss handles a current row that the cache lacks.
func (it *iterator) miss(reverse bool) {
	m := &engine.Miss{Walk: true, Reverse: reverse, Lower: it.at.key, Upper: it.upper, Passed: it.passed}
	if reverse {
		m.Lower, m.Upper = it.lower, append(bytes.Clone(it.at.key), 0)
	}
	if it.cached {
		it.at, it.err = nil, m
		return
	}
	it.disk.load(it.root, m, it.disk.Read)
}

func (it *iterator) First() bool { return it.land(it.root.ceiling(it.lower, false), forward) }

func (it *iterator) Last() bool {
	if len(it.upper) == 0 {
		return it.land(it.root.last(), backward)
	}
	return it.land(it.root.below(it.upper), backward)
}

func (it *iterator) SeekGE(key []byte) bool {
	if bytes.Compare(key, it.lower) < 0 {
		key = it.lower
	}
	return it.land(it.root.ceiling(key, false), forward)
}

func (it *iterator) SeekLT(key []byte) bool {
	if len(it.upper) > 0 && bytes.Compare(key, it.upper) > 0 {
		key = it.upper
	}
	return it.land(it.root.below(key), backward)
}

func (it *iterator) Next() bool {
	return it.at != nil && it.land(it.root.ceiling(it.at.key, true), forward)
}
func (it *iterator) Prev() bool { return it.at != nil && it.land(it.root.below(it.at.key), backward) }

// Skip implements engine.Iterator.
func (it *iterator) Skip(n int64, to []byte) (passed int64) {
	move, beyond := it.Next, func(order int) bool { return order >= 0 }
	if n < 0 {
		move, beyond = it.Prev, func(order int) bool { return order <= 0 }
		n = -max(n, -math.MaxInt64)
	}
	for ; passed < n && it.Valid(); passed++ {
		if len(to) > 0 && beyond(bytes.Compare(it.Key(), to)) {
			break
		}
		move()
	}
	return passed
}

func (it *iterator) Valid() bool   { return it.at != nil }
func (it *iterator) Key() []byte   { return it.at.key }
func (it *iterator) Value() []byte { return it.at.value }
func (it *iterator) Err() error    { return it.err }

func (it *iterator) Close() {
	if it.release != nil {
		it.release()
	}
	it.root, it.at, it.release = nil, nil, nil
}
