package pitr

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/zankv/zankv/cdc/event"
)

const (
	// buckets is the number of parts into which the keys that changed are cut.
	buckets = 64
	// spillBytes is how much of a spill stays in memory.
	spillBytes = 256 << 10
	// maxLine bounds a line, which has one mutation.
	maxLine = 1 << 30
)

// hash chooses a key's bucket, and its part of the bucket.
func hash(key []byte) uint64 {
	h := uint64(14695981039346656037) // FNV-1a
	for _, c := range key {
		h = (h ^ uint64(c)) * 1099511628211
	}
	return h
}

// bucket has the mutations that make some of the keys that changed: first those that write their
// content in the base, then the changes.
type bucket struct {
	base, changes spill
	// size is the memory that folding everything would take.
	size int64
}

// spill is a sequence of lines, as in an archive. A long one goes to a file.
type spill struct {
	path string
	file *os.File
	rest []byte // behind the file's content
}

// add appends the line of a mutation in a partition.
func (s *spill) add(partition uint32, m *event.Mutation, names event.Names) (err error) {
	ev := event.Event{Mutations: []event.Mutation{*m}}
	s.rest = event.AppendJSON(s.rest, &event.Stamp{Partition: partition}, &ev, 0, names)
	if len(s.rest) < spillBytes {
		return nil
	}
	if s.file == nil {
		if err := os.MkdirAll(filepath.Dir(s.path), 0o755); err != nil {
			return err
		}
		if s.file, err = os.Create(s.path); err != nil {
			return err
		}
	}
	_, err = s.file.Write(s.rest)
	if s.rest = s.rest[:0]; cap(s.rest) > 2*spillBytes {
		s.rest = nil
	}
	return err
}

// each calls visit for all mutations in order. They are valid until the next call. names belongs to
// the parser.
func (s *spill) each(parser *event.Parser, visit func(partition uint32, m *event.Mutation) error) error {
	in := io.Reader(bytes.NewReader(s.rest))
	if s.file != nil {
		if _, err := s.file.Seek(0, io.SeekStart); err != nil {
			return err
		}
		in = io.MultiReader(s.file, in)
	}
	lines := bufio.NewScanner(in)
	lines.Buffer(nil, maxLine)
	var l event.Line
	for lines.Scan() {
		if err := parser.Parse(lines.Bytes(), &l); err != nil {
			return err
		}
		if err := visit(l.Stamp.Partition, &l.Mutation); err != nil {
			return err
		}
	}
	return lines.Err()
}

func (s *spill) remove() error {
	s.rest = nil
	if s.file == nil {
		return nil
	}
	err := errors.Join(s.file.Close(), os.Remove(s.path))
	s.file = nil
	return err
}

// touched remembers which keys changed. It may also report a key that didn't.
type touched struct {
	bits []uint64
	// ranges are those that were deleted, by partition.
	ranges map[uint32][][2][]byte
}

// touchedBits is the logarithm of the number of bits. With ten million changed keys, one in thirteen
// of the others is reported.
const touchedBits = 27

func (t *touched) add(h uint64) {
	if t.bits == nil {
		t.bits = make([]uint64, 1<<touchedBits/64)
	}
	bit := h >> (64 - touchedBits)
	t.bits[bit/64] |= 1 << (bit % 64)
}

func (t *touched) addRange(partition uint32, from, to []byte) {
	if t.ranges == nil {
		t.ranges = map[uint32][][2][]byte{}
	}
	same := func(r [2][]byte) bool { return bytes.Equal(r[0], from) && bytes.Equal(r[1], to) }
	if !slices.ContainsFunc(t.ranges[partition], same) {
		t.ranges[partition] = append(t.ranges[partition], [2][]byte{bytes.Clone(from), bytes.Clone(to)})
	}
}

func (t *touched) has(partition uint32, key []byte, h uint64) bool {
	if bit := h >> (64 - touchedBits); t.bits != nil && t.bits[bit/64]&(1<<(bit%64)) != 0 {
		return true
	}
	return slices.ContainsFunc(t.ranges[partition], func(r [2][]byte) bool {
		return bytes.Compare(key, r[0]) >= 0 && (len(r[1]) == 0 || bytes.Compare(key, r[1]) < 0)
	})
}
