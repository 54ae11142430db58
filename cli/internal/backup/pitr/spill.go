package pitr

import (
	"bytes"
	"slices"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cli/internal/backup/sorted"
)

// buckets is the number of parts into which the keys that changed are cut.
const buckets = 64

// hash chooses a key's bucket, and its part of the bucket.
func hash(key []byte) uint64 {
	h := uint64(14695981039346656037) // FNV-1a
	for _, c := range key {
		h = (h ^ uint64(c)) * 1099511628211
	}
	return h
}

// spill has the mutations that make the keys that changed, by bucket, as lines of an archive.
type spill struct {
	lines *sorted.Writer
	line  []byte
	// size is the memory that folding all of a bucket would take.
	size [buckets]int64
}

// origin says where a mutation comes from. The base's come first in a bucket.
type origin byte

const (
	ofBase origin = iota
	ofArchive
)

// add adds a mutation of a partition to a bucket.
func (s *spill) add(bucket int, of origin, partition uint32, m *event.Mutation, names event.Names) error {
	if m.Op != event.OpRange {
		s.size[bucket] += memory(m)
	}
	ev := event.Event{Mutations: []event.Mutation{*m}}
	s.line = event.AppendJSON(s.line[:0], &event.Stamp{Partition: partition}, &ev, 0, names)
	return s.lines.Add([]byte{byte(bucket), byte(of)}, bytes.TrimSuffix(s.line, []byte("\n")))
}

// each calls visit for the mutations of a bucket in order. They are valid until the next call. Their
// names of clusters are the parser's.
func (s *spill) each(bucket int, parser *event.Parser, visit func(partition uint32, m *event.Mutation) error) error {
	var l event.Line
	for _, of := range []origin{ofBase, ofArchive} {
		err := s.lines.Each([]byte{byte(bucket), byte(of)}, func(line []byte) error {
			if err := parser.Parse(line, &l); err != nil {
				return err
			}
			return visit(l.Stamp.Partition, &l.Mutation)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// Touched remembers which keys changed. It may also report a key that didn't.
type Touched struct {
	bits []uint64
	// ranges are those that were deleted, by partition.
	ranges map[uint32][][2][]byte
}

// touchedBits is the logarithm of the number of bits. With ten million changed keys, one in thirteen
// of the others is reported.
const touchedBits = 27

// Add adds a key.
func (t *Touched) Add(key []byte) {
	if t.bits == nil {
		t.bits = make([]uint64, 1<<touchedBits/64)
	}
	bit := hash(key) >> (64 - touchedBits)
	t.bits[bit/64] |= 1 << (bit % 64)
}

// AddRange adds the keys of a partition in [from, to). An empty to is above all keys.
func (t *Touched) AddRange(partition uint32, from, to []byte) {
	if t.ranges == nil {
		t.ranges = map[uint32][][2][]byte{}
	}
	same := func(r [2][]byte) bool { return bytes.Equal(r[0], from) && bytes.Equal(r[1], to) }
	if !slices.ContainsFunc(t.ranges[partition], same) {
		t.ranges[partition] = append(t.ranges[partition], [2][]byte{bytes.Clone(from), bytes.Clone(to)})
	}
}

// Has reports whether a key of a partition may have been added.
func (t *Touched) Has(partition uint32, key []byte) bool {
	if bit := hash(key) >> (64 - touchedBits); t.bits != nil && t.bits[bit/64]&(1<<(bit%64)) != 0 {
		return true
	}
	return slices.ContainsFunc(t.ranges[partition], func(r [2][]byte) bool {
		return bytes.Compare(key, r[0]) >= 0 && (len(r[1]) == 0 || bytes.Compare(key, r[1]) < 0)
	})
}
