package rocks

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"hash/maphash"
	"slices"

	"github.com/zankv/zankv/cluster/engine"
)

// pileSize is a size of piles. Larger ones make a row cheaper, and keep a reader waiting for longer.
type pileSize int

const (
	small pileSize = iota
	large
)

// pileSizes has the limits of each size, and the number of such piles that all databases of a node may
// have together under usualGathered. rows is a power of two.
var pileSizes = [...]struct{ bytes, rows, most int }{small: {32 << 10, 256, 1024}, large: {1 << 20, 8192, 32}}

// holds reports whether a pile of this size has room for so many bytes and rows.
func (s pileSize) holds(bytes, rows int) bool {
	return bytes <= pileSizes[s].bytes && rows <= pileSizes[s].rows
}

// pile holds the last change of each of some keys, in no order. Its memory has no pointers, so the
// garbage collector doesn't read it.
type pile struct {
	size  pileSize
	seed  maphash.Seed
	data  []byte // keys, each followed by its value
	rows  []piled
	slots []uint16 // a hash table of indexes into rows, plus one; never more than half full
}

// piled is one change: data[key:value] is the key and data[value:end] the value.
type piled struct {
	key, value, end uint32
	deleted         bool
}

func newPile(size pileSize) *pile {
	bytes, rows := pileSizes[size].bytes, pileSizes[size].rows
	return &pile{size: size, seed: maphash.MakeSeed(), data: make([]byte, 0, bytes), rows: make([]piled, 0, rows), slots: make([]uint16, 2*rows)}
}

// fits reports whether the pile has room for all changes of b.
func (p *pile) fits(b *engine.Batch) bool {
	return p.size.holds(len(p.data)+b.Len(), len(p.rows)+b.Count())
}

func (p *pile) keyOf(r piled) []byte { return p.data[r.key:r.value] }

// slot returns the hash table's slot for key. The slot is 0 if the pile has no row of key.
func (p *pile) slot(key []byte) *uint16 {
	for i := maphash.Bytes(p.seed, key); ; i++ {
		s := &p.slots[i&uint64(len(p.slots)-1)]
		if *s == 0 || bytes.Equal(p.keyOf(p.rows[*s-1]), key) {
			return s
		}
	}
}

// add takes the changes of a batch without ranges. The pile must have room.
func (p *pile) add(b *engine.Batch) error {
	return b.Each(func(key, value []byte) { p.set(key, value, false) }, func(key []byte) { p.set(key, nil, true) }, nil)
}

// set replaces the key's change. The pile must have room.
func (p *pile) set(key, value []byte, deleted bool) {
	at := uint32(len(p.data))
	p.data = append(append(p.data, key...), value...)
	r := piled{key: at, value: at + uint32(len(key)), end: uint32(len(p.data)), deleted: deleted}
	if s := p.slot(key); *s != 0 {
		p.rows[*s-1] = r
	} else {
		p.rows = append(p.rows, r)
		*s = uint16(len(p.rows))
	}
}

// get appends the key's value to dst, unless it was deleted. known is false if the pile has no change
// of the key.
func (p *pile) get(dst, key []byte) (value []byte, exists, known bool) {
	s := *p.slot(key)
	if s == 0 {
		return dst, false, false
	}
	r := p.rows[s-1]
	return append(dst, p.data[r.value:r.end]...), !r.deleted, true
}

func (p *pile) reset() {
	p.data, p.rows = p.data[:0], p.rows[:0]
	clear(p.slots)
}

// sorter puts the changes of piles in order. It keeps its memory from one pile to the next.
type sorter struct {
	order []ranked
	batch engine.Batch
}

// ranked is a row with eight bytes of its key, as a number.
type ranked struct {
	word uint64
	row  piled
}

// sorted returns a pile's changes in the order of their keys. It only reads the pile. The batch is
// valid until the next call.
func (s *sorter) sorted(p *pile) *engine.Batch {
	s.order = s.order[:0]
	for _, r := range p.rows {
		s.order = append(s.order, ranked{row: r})
	}
	p.sort(s.order, 0)
	s.batch.Reset()
	for _, o := range s.order {
		if r := o.row; r.deleted {
			s.batch.Delete(p.keyOf(r))
		} else {
			s.batch.Put(p.keyOf(r), p.data[r.value:r.end])
		}
	}
	return &s.batch
}

// sort sorts rows whose keys agree before the offset first, eight further bytes at a time. So it reads a
// key a few times, and not for each comparison. Short keys count as filled up with zeros.
func (p *pile) sort(rows []ranked, first int) {
	longest := 0
	for i := range rows {
		var word [8]byte
		key := p.keyOf(rows[i].row)
		copy(word[:], key[min(first, len(key)):])
		rows[i].word, longest = binary.BigEndian.Uint64(word[:]), max(longest, len(key))
	}
	if longest <= first { // they differ only in the number of zeros at their ends
		slices.SortFunc(rows, func(a, b ranked) int { return cmp.Compare(a.row.value-a.row.key, b.row.value-b.row.key) })
		return
	}
	slices.SortFunc(rows, func(a, b ranked) int { return cmp.Compare(a.word, b.word) })
	for len(rows) > 0 {
		n := 1
		for n < len(rows) && rows[n].word == rows[0].word {
			n++
		}
		if n > 1 {
			p.sort(rows[:n], first+8)
		}
		rows = rows[n:]
	}
}
