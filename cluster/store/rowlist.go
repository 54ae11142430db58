package store

import (
	"bytes"

	"github.com/zankv/zankv/cluster/engine/layer"
)

// rowList is a sorted list of rows in memory: a skip list without deletion. The zero value is
// empty.
type rowList struct {
	head   [maxHeight]*listRow
	height int
	random uint64
	memory []byte
}

// maxHeight suffices for millions of rows if one row in four reaches the next height.
const maxHeight = 12

// listRow is a row of a rowList. It either has a value or marks the row as removed.
type listRow struct {
	layer.Change
	prev *listRow
	next []*listRow
}

// find returns the first row ≥ key and the row before it. If at isn't nil, find stores the
// predecessor at each height in it.
func (l *rowList) find(key []byte, at *[maxHeight]*listRow) (found, before *listRow) {
	for h := l.height - 1; h >= 0; h-- {
		next := l.after(before, h)
		for next != nil && bytes.Compare(next.Key, key) < 0 {
			before, next = next, next.next[h]
		}
		if at != nil {
			at[h] = before
		}
		found = next
	}
	return found, before
}

// after returns the row that follows r at a height. For a nil r it returns the first row.
func (l *rowList) after(r *listRow, h int) *listRow {
	if r == nil {
		return l.head[h]
	}
	return r.next[h]
}

// set puts a row or marks it as removed. Key and value are copied.
func (l *rowList) set(key, value []byte, removed bool) {
	var way [maxHeight]*listRow
	found, before := l.find(key, &way)
	if found != nil && bytes.Equal(found.Key, key) {
		found.Value, found.Removed = l.copy(value), removed
		return
	}
	row := &listRow{Change: layer.Change{Key: l.copy(key), Value: l.copy(value), Removed: removed}, prev: before}
	height := l.randomHeight()
	row.next = make([]*listRow, height)
	for h := range height {
		if way[h] == nil {
			row.next[h], l.head[h] = l.head[h], row
		} else {
			row.next[h], way[h].next[h] = way[h].next[h], row
		}
	}
	if row.next[0] != nil {
		row.next[0].prev = row
	}
}

// randomHeight picks a random height for a new row.
func (l *rowList) randomHeight() int {
	l.random = l.random*6364136223846793005 + 1442695040888963407
	height := 1
	for bits := l.random >> 33; bits&3 == 0 && height < maxHeight; bits >>= 2 {
		height++
	}
	l.height = max(l.height, height)
	return height
}

// rowMemory is the size of the blocks that a list allocates for keys and values.
const rowMemory = 16 << 10

func (l *rowList) copy(p []byte) []byte {
	if len(p) > cap(l.memory)-len(l.memory) {
		l.memory = make([]byte, 0, max(rowMemory, len(p)))
	}
	n := len(l.memory)
	l.memory = append(l.memory, p...)
	return l.memory[n:len(l.memory):len(l.memory)]
}

// get returns the row with this key, or nil.
func (l *rowList) get(key []byte) *listRow {
	if found, _ := l.find(key, nil); found != nil && bytes.Equal(found.Key, key) {
		return found
	}
	return nil
}

// any reports whether the list has a row in [lower, upper).
func (l *rowList) any(lower, upper []byte) bool {
	found, _ := l.find(lower, nil)
	return found != nil && bytes.Compare(found.Key, upper) < 0
}

// listCursor implements layer.Cursor.
type listCursor struct {
	rows *rowList
	at   *listRow
}

func (c *listCursor) moveTo(row *listRow) *layer.Change {
	if c.at = row; row == nil {
		return nil
	}
	return &row.Change
}

func (c *listCursor) SeekGE(key []byte) *layer.Change {
	found, _ := c.rows.find(key, nil)
	return c.moveTo(found)
}

func (c *listCursor) SeekLT(key []byte) *layer.Change {
	_, before := c.rows.find(key, nil)
	return c.moveTo(before)
}

func (c *listCursor) Last() *layer.Change { return c.SeekLT(endOfRows) }
func (c *listCursor) Next() *layer.Change { return c.moveTo(c.at.next[0]) }
func (c *listCursor) Prev() *layer.Change { return c.moveTo(c.at.prev) }
