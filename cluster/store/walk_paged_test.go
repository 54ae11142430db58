package store

import (
	"fmt"
	"slices"
	"testing"

	"github.com/zankv/zankv/cluster/engine"
)

// iteratorCounter counts a reader's open iterators.
type iteratorCounter struct {
	engine.Reader
	open int
}

type countedIterator struct {
	engine.Iterator
	of *iteratorCounter
}

func (c *iteratorCounter) NewIterator(lower, upper []byte) (engine.Iterator, error) {
	it, err := c.Reader.NewIterator(lower, upper)
	c.open++
	return countedIterator{it, c}, err
}

func (it countedIterator) Close() {
	it.of.open--
	it.Iterator.Close()
}

// A paged walk visits the same rows as a plain one, and most of them without an iterator.
func TestPagedWalk(t *testing.T) {
	const rows, rowBytes = 600, 1 << 10
	e := memEngine(t)
	var b engine.Batch
	for i := range rows {
		size := rowBytes
		if i%300 >= 298 {
			size = walkPage + 1
		}
		b.Put(fmt.Appendf(nil, "k%04d", i), make([]byte, size))
	}
	must(t, e.Write(&b))
	r := &iteratorCounter{Reader: e}
	for _, reverse := range []bool{false, true} {
		for _, skip := range []int64{0, 7, rows} {
			for _, most := range []int{1, 100, 297, rows + 1} {
				var seen []string
				pinning := 0
				visit := func(key, value []byte) (bool, error) {
					seen, pinning = append(seen, fmt.Sprint(string(key), len(value))), pinning+r.open
					return len(seen) < most, nil
				}
				must(t, walk(e, []byte("k0002"), []byte("l"), reverse, skip, visit))
				want := seen
				seen = nil
				must(t, walkPaged(r, []byte("k0002"), []byte("l"), reverse, skip, visit))
				if !slices.Equal(seen, want) || pinning > walkInPlace/rowBytes+4 {
					t.Errorf("reverse %t, skip %d, most %d: got %d rows, %d with an iterator; want %d",
						reverse, skip, most, len(seen), pinning, len(want))
				}
			}
		}
	}
}
