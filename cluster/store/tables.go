package store

import (
	"bytes"
	"cmp"
	"math"
	"slices"

	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/monitoring/tablestats"
)

// Between two questions whether it has had enough, Tables reads about so many rows or bytes.
const (
	stepRows  = 1024
	stepBytes = 1 << 20
)

// Tables lists the tables that a query selects, from one snapshot. First it finds them, and counts a
// step of each one's keys. Then it counts the rest. Once enough returns true, it stops listing and
// estimates the keys that it hasn't counted. It always lists something, so that pages advance. Any
// goroutine may call it.
func (s *Store) Tables(q *tablestats.Query, enough func() bool) (tablestats.List, error) {
	snap := s.Sweep()
	defer snap.Close()
	state, err := snap.State()
	if err != nil {
		return tablestats.List{}, err
	}
	lower, upper := appendMetaKey(nil, []byte(q.From)), []byte{famMeta + 1}
	if q.Table != "" {
		lower = appendMetaKey(nil, []byte(q.Table+":"))
		upper = prefixEnd(nil, lower)
	}
	it, err := snap.reader.NewIterator(lower, upper)
	if err != nil {
		return tablestats.List{}, iterateError(lower, err)
	}
	defer it.Close()
	c := census{engine: s.engine, it: it, enough: enough, list: tablestats.List{Keys: state.Keys}}
	c.find(q)
	if q.Whole() && c.list.Next == "" {
		c.list.WithoutTable = &c.withoutTable
	}
	c.countOn()
	c.estimate()
	return c.list, iterateError(lower, c.err)
}

// census is the state of one call of Tables.
type census struct {
	engine engine.Engine
	it     engine.Iterator
	enough func() bool
	err    error // the first one

	list         tablestats.List
	withoutTable int64
	open         []openTable
}

// openTable is a table whose keys aren't all counted. The meta rows in [first, at) are, and those in
// [at, end) aren't.
type openTable struct {
	index          int // in the list
	first, at, end []byte
	rowBytes       int // of the first meta row
}

// find lists the tables.
func (c *census) find(q *tablestats.Query) {
	names := 0
	for c.it.First(); c.valid(); {
		key := c.it.Key()[1:]
		colon := bytes.IndexByte(key, ':')
		if colon >= 0 {
			key = key[:colon+1]
		}
		begun := len(c.list.Tables) > 0 || c.withoutTable > 0
		if begun && c.enough() || colon >= 0 && q.Full(len(c.list.Tables), names) {
			c.list.Next = tablestats.Cursor(key)
			return
		}
		if colon < 0 {
			c.passWithoutTable()
			continue
		}
		names += colon
		c.beginTable(string(key[:colon]))
	}
}

// valid reports whether the iterator stands on a row, and nothing has failed.
func (c *census) valid() bool {
	if !c.it.Valid() && c.err == nil {
		c.err = c.it.Err()
	}
	return c.err == nil && c.it.Valid()
}

// passWithoutTable counts a step of keys that have no table. It has to look at each of them.
func (c *census) passWithoutTable() {
	for rows, size := 0, 0; rows < stepRows && size < stepBytes && c.valid(); c.it.Next() {
		if bytes.IndexByte(c.it.Key(), ':') >= 0 {
			return
		}
		rows, size = rows+1, size+len(c.it.Value())
		c.withoutTable++
	}
}

// beginTable lists the table on whose first key the iterator stands, and moves on to the key after it.
func (c *census) beginTable(name string) {
	t := openTable{
		index: len(c.list.Tables), first: bytes.Clone(c.it.Key()), end: prefixEnd(nil, c.it.Key()[:len(name)+2]),
		rowBytes: len(c.it.Key()) + len(c.it.Value()),
	}
	c.list.Tables = append(c.list.Tables, tablestats.Table{Name: name})
	if c.step(&t) {
		c.open = append(c.open, t)
		c.it.SeekGE(t.end)
	}
	// The range begins at the first key, so that it leaves out the deleted rows before it.
	table := &c.list.Tables[t.index]
	for _, family := range [...]byte{famMeta, famElement, famScore} {
		table.Bytes += c.size(keyRange([]byte{family}, t.first[1:], t.end[1:]))
	}
	if table.Bytes == 0 { // the rows lie within one block of a file
		table.Bytes = table.Keys * int64(t.rowBytes)
	}
}

// step counts a step of a table's keys from the iterator's position, and reports whether more follow.
func (c *census) step(t *openTable) (more bool) {
	rows := min(max(stepBytes/max(len(c.it.Value()), 1), 1), stepRows)
	c.list.Tables[t.index].Keys += c.it.Skip(int64(rows), t.end)
	if !c.valid() || bytes.Compare(c.it.Key(), t.end) >= 0 {
		return false
	}
	t.at = append(t.at[:0], c.it.Key()...)
	return true
}

func (c *census) size(lower, upper []byte) int64 {
	n, err := c.engine.Size(lower, upper)
	c.err = cmp.Or(c.err, err)
	return int64(n)
}

// whole reports whether the list has all tables. Then the open ones have exactly the keys that
// weren't counted.
func (c *census) whole() bool { return c.list.WithoutTable != nil }

// countOn counts the open tables, the smallest first. The last one of a whole list needs no counting.
func (c *census) countOn() {
	slices.SortFunc(c.open, func(a, b openTable) int {
		return cmp.Compare(c.list.Tables[a.index].Bytes, c.list.Tables[b.index].Bytes)
	})
	for len(c.open) > 1 || len(c.open) == 1 && !c.whole() {
		t := &c.open[0]
		c.it.SeekGE(t.at)
		for more := c.valid(); more; more = c.step(t) {
			if c.enough() {
				return
			}
		}
		c.open = c.open[1:]
	}
}

// estimate adds the keys that weren't counted to the open tables. It assumes that they take as much
// space as the counted ones. Deleted rows that still take space would raise the result, so the
// partition's number of keys bounds it.
func (c *census) estimate() {
	uncounted := c.list.Keys - c.withoutTable
	for i := range c.list.Tables {
		uncounted -= c.list.Tables[i].Keys
	}
	guesses, sum := make([]float64, len(c.open)), 0.0
	for i, t := range c.open {
		each := float64(c.size(t.first, t.at)) / float64(c.list.Tables[t.index].Keys)
		guesses[i] = max(float64(c.size(t.at, t.end))/cmp.Or(each, float64(t.rowBytes)), 1)
		sum += guesses[i]
	}
	for i, t := range c.open {
		if c.whole() || sum > float64(uncounted) {
			guesses[i] = guesses[i] / sum * float64(uncounted)
		}
		table := &c.list.Tables[t.index]
		table.Keys += int64(math.Round(guesses[i]))
		table.Estimated = len(c.open) > 1 || !c.whole()
	}
}
