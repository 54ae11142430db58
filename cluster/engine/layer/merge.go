package layer

import (
	"bytes"
	"math"

	"github.com/zankv/zankv/cluster/engine"
)

// Cursor moves over changes in the order of their keys. Each move returns the change that it has
// reached, which is valid until the next move, or nil at either end. Only a seek or Last may follow nil.
type Cursor interface {
	SeekGE(key []byte) *Change
	SeekLT(key []byte) *Change
	Last() *Change
	Next() *Change
	Prev() *Change
}

// merged iterates over an engine's rows with changes on top. base and over each stand on their
// first row that isn't behind the merged iterator, in its direction. The nearer of the two is the
// current row. If both have the same key, the change wins.
type merged struct {
	base         engine.Iterator
	changes      Cursor
	lower, upper []byte
	over         *Change
	back         bool
	valid        bool
	onOver       bool // the current row is a change
}

// Merge puts changes on top of base, an iterator with these bounds. Closing the result closes base.
func Merge(base engine.Iterator, changes Cursor, lower, upper []byte) engine.Iterator {
	return &merged{base: base, changes: changes, lower: bytes.Clone(lower), upper: bytes.Clone(upper)}
}

// below reports whether a key is below an upper bound, which is open if it is empty.
func below(key, upper []byte) bool { return len(upper) == 0 || bytes.Compare(key, upper) < 0 }

func (it *merged) First() bool { return it.SeekGE(it.lower) }

func (it *merged) Last() bool {
	if len(it.upper) > 0 {
		return it.SeekLT(it.upper)
	}
	it.back = true
	it.base.Last()
	it.setOver(it.changes.Last())
	return it.settle()
}

func (it *merged) SeekGE(key []byte) bool {
	if bytes.Compare(key, it.lower) < 0 {
		key = it.lower
	}
	it.back = false
	it.setOver(it.changes.SeekGE(key)) // first, because key may be base's own
	it.base.SeekGE(key)
	return it.settle()
}

func (it *merged) SeekLT(key []byte) bool {
	if !below(key, it.upper) {
		key = it.upper
	}
	it.back = true
	it.setOver(it.changes.SeekLT(key))
	it.base.SeekLT(key)
	return it.settle()
}

// setOver moves over to c, or to nil if c is out of bounds.
func (it *merged) setOver(c *Change) {
	if c != nil && (bytes.Compare(c.Key, it.lower) < 0 || !below(c.Key, it.upper)) {
		c = nil
	}
	it.over = c
}

func (it *merged) stepOver() {
	if it.back {
		it.setOver(it.changes.Prev())
	} else {
		it.setOver(it.changes.Next())
	}
}

func (it *merged) stepBase() {
	if it.back {
		it.base.Prev()
	} else {
		it.base.Next()
	}
}

// settle finds the current row from the rows that base and over stand on. It skips rows that a
// change removes or replaces.
func (it *merged) settle() bool {
	for {
		order := 0 // compares base with over, in the direction of the iteration
		switch {
		case it.over == nil:
			it.valid, it.onOver = it.base.Valid(), false
			return it.valid
		case !it.base.Valid():
			if it.base.Err() != nil { // the row that base can't read may come before the change
				it.valid = false
				return false
			}
			order = 1
		default:
			if order = bytes.Compare(it.base.Key(), it.over.Key); it.back {
				order = -order
			}
		}
		if order < 0 {
			it.valid, it.onOver = true, false
			return true
		}
		if order == 0 {
			it.stepBase()
		}
		if !it.over.Removed {
			it.valid, it.onOver = true, true
			return true
		}
		it.stepOver()
	}
}

// reverse reverses the direction. It moves base and over to the first row beyond the current one, in
// the new direction.
func (it *merged) reverse() {
	key := bytes.Clone(it.Key())
	if it.back = !it.back; it.back {
		it.base.SeekLT(key)
		it.setOver(it.changes.SeekLT(key))
		return
	}
	it.base.SeekGE(key)
	if it.base.Valid() && bytes.Equal(it.base.Key(), key) {
		it.base.Next()
	}
	found := it.changes.SeekGE(key)
	if found != nil && bytes.Equal(found.Key, key) {
		found = it.changes.Next()
	}
	it.setOver(found)
}

func (it *merged) step(back bool) bool {
	switch {
	case !it.valid:
		return false
	case it.back != back:
		it.reverse()
	case it.onOver:
		it.stepOver()
	default:
		it.stepBase()
	}
	return it.settle()
}

func (it *merged) Next() bool { return it.step(false) }
func (it *merged) Prev() bool { return it.step(true) }

// Skip lets base skip all rows between two changes in one call.
func (it *merged) Skip(n int64, to []byte) (passed int64) {
	back := n < 0
	if back {
		n = -max(n, -math.MaxInt64)
	}
	for passed < n && it.valid && !it.reached(to, back) {
		if it.onOver || it.back != back {
			it.step(back)
			passed++
			continue
		}
		limit := to
		if it.over != nil && (len(to) == 0 || bytes.Compare(it.over.Key, to) < 0 != back) {
			limit = it.over.Key
		}
		ahead := n - passed
		if back {
			ahead = -ahead
		}
		passed += it.base.Skip(ahead, limit)
		it.settle()
	}
	return passed
}

// reached reports whether the current row is at or beyond to.
func (it *merged) reached(to []byte, back bool) bool {
	if len(to) == 0 {
		return false
	}
	order := bytes.Compare(it.Key(), to)
	return order == 0 || order < 0 == back
}

func (it *merged) Valid() bool { return it.valid }

func (it *merged) Key() []byte {
	if it.onOver {
		return it.over.Key
	}
	return it.base.Key()
}

func (it *merged) Value() []byte {
	if it.onOver {
		return it.over.Value
	}
	return it.base.Value()
}

func (it *merged) Err() error { return it.base.Err() }

func (it *merged) Close() { it.base.Close() }
