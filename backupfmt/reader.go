package backupfmt

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
)

const (
	// A piece of a collection ends with the element that reaches one of these.
	pieceBytes    = 256 << 10
	pieceElements = 4096
	// step is the most that is allocated before the bytes for it have come.
	step = 64 << 10
)

// source reads fields and counts their bytes.
type source struct {
	from   io.Reader
	in     *bufio.Reader // reads from
	file   string
	offset int64
}

func newSource(from io.Reader, file string, buffer int) source {
	return source{from: from, in: bufio.NewReaderSize(from, buffer), file: file}
}

func (s *source) seek(offset int64) error {
	seeker, ok := s.from.(io.Seeker)
	if !ok {
		return fmt.Errorf("%s: this input has no offsets", s.file)
	}
	if _, err := seeker.Seek(offset, io.SeekStart); err != nil {
		return fmt.Errorf("%s: %w", s.file, err)
	}
	s.in.Reset(s.from)
	s.offset = offset
	return nil
}

// fail returns an error about the field at an offset. An error of the underlying reader stays as
// it is.
func (s *source) fail(offset int64, err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		err = fmt.Errorf("%w: the file ends here, in the middle of a record", ErrCorrupt)
		offset = s.offset
	}
	return &Error{File: s.file, Offset: offset, Err: err}
}

// number reads a length or count.
func (s *source) number() (uint32, error) {
	b, err := s.in.Peek(4) // the buffer is the reader's own, so nothing is allocated
	n, _ := s.in.Discard(len(b))
	s.offset += int64(n)
	if err != nil {
		return 0, err
	}
	return binary.BigEndian.Uint32(b), nil
}

// bytes appends a length's number of bytes to dst. dst grows as they arrive.
func (s *source) bytes(dst []byte) ([]byte, error) {
	at := s.offset
	length, err := s.number()
	if err != nil {
		return dst, s.fail(at, err)
	}
	if length > maxLength {
		return dst, s.fail(at, fmt.Errorf("%w: a length of %d bytes, and at most %d are possible", ErrCorrupt, length, maxLength))
	}
	for left := int(length); left > 0; {
		part := min(left, max(step, cap(dst)-len(dst)))
		dst = slices.Grow(dst, part)
		n, err := io.ReadFull(s.in, dst[len(dst):len(dst)+part])
		dst, left, s.offset = dst[:len(dst)+n], left-n, s.offset+int64(n)
		if err != nil {
			return dst, s.fail(at, err)
		}
	}
	return dst, nil
}

// header reads a header. It returns the type's number as it is in the file.
func (s *source) header(want string) (h Header, number byte, err error) {
	begin := make([]byte, len(want)+len(latestVersion))
	if _, err := io.ReadFull(s.in, begin); err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
		return h, 0, s.fail(0, err)
	}
	if string(begin[:len(want)]) != want {
		return h, 0, s.fail(0, fmt.Errorf("%w: it doesn't begin with %s", ErrForeign, want))
	}
	if got := string(begin[len(want):]); got < "0001" || got > latestVersion {
		return h, 0, s.fail(int64(len(want)), fmt.Errorf("%w %q of the format; this program reads up to %s", ErrVersion, got, latestVersion))
	}
	s.offset = int64(len(begin))
	namespace, err := s.bytes(nil)
	if err != nil {
		return h, 0, err
	}
	table, err := s.bytes(nil)
	if err != nil {
		return h, 0, err
	}
	if number, err = s.in.ReadByte(); err != nil {
		return h, 0, s.fail(s.offset, err)
	}
	s.offset++
	return Header{Namespace: string(namespace), Table: string(table)}, number, nil
}

// Record is a string, or a piece of a collection.
type Record struct {
	Key      []byte
	Value    []byte    // of a string
	Elements []Element // of a collection
	// Offset is where the record begins in the file, and FactsOffset where its key's entry begins
	// in the facts file. Pieces of one record have the same.
	Offset, FactsOffset int64
	// Begins is false if the record before had the same key, and Ends if the next one has it. A
	// collection in files of the original tool can also continue after records of other keys.
	Begins, Ends bool
	// Facts are the key's if the reader has a facts file. They stay the same until the next key.
	Facts Facts

	hash bool // the key is a hash
}

// FieldsExpire reports whether the record has fields of a hash with an expiry, which is their Score.
func (r *Record) FieldsExpire() bool {
	return r.hash && slices.ContainsFunc(r.Elements, func(e Element) bool { return e.Score != 0 })
}

// StreamRows splits the elements of a stream's record into the stream's state, which only the first
// record of a key has, and the rows.
func (r *Record) StreamRows() (state []byte, rows []Element) {
	if r.Begins && len(r.Elements) > 0 && len(r.Elements[0].Name) == 0 {
		return r.Elements[0].Value, r.Elements[1:]
	}
	return nil, r.Elements
}

// Reader reads a ZANKV file.
type Reader struct {
	source
	header Header
	remark string
	facts  *FactsReader

	rec  Record
	key  []byte
	some bool     // a record was read, and key is its key
	left uint32   // elements of the record that weren't returned yet
	read uint64   // elements of the key that were returned
	data []byte   // names and values of the elements
	ends []uint32 // where each name and value ends in data
}

// NewReader reads the header of a ZANKV file. name is the file's name, without folders. If it
// names a type, that is the type of the keys: the original tool writes other numbers into the
// header than the guide defines. Without such a name, the header's number counts as the guide
// defines it.
func NewReader(r io.Reader, name string) (*Reader, error) {
	out := &Reader{source: newSource(r, name, pieceBytes)}
	h, number, err := out.source.header(magic)
	if err != nil {
		return nil, err
	}
	out.header = h
	at := out.offset - 1
	named, ok := ParseName(name)
	switch {
	case int(number) >= len(Types):
		return nil, out.fail(at, fmt.Errorf("%w: there is no type %d", ErrCorrupt, number))
	case !ok:
		out.header.Type = Type(number)
		out.remark = fmt.Sprintf("%s: the name doesn't say the type, so the header does: %s", name, out.header.Type)
	case Type(number) == named.Type:
		out.header.Type = named.Type
	case types[named.Type].original == number:
		out.header.Type = named.Type
		out.remark = fmt.Sprintf("%s: type %d in the header is the original tool's number for %s, which the name confirms", name, number, named.Type)
	default:
		return nil, out.fail(at, fmt.Errorf("%w: the name says %s, but type %d in the header is %s", ErrCorrupt, named.Type, number, Type(number)))
	}
	return out, nil
}

// Header returns the file's header, with the type that counts.
func (r *Reader) Header() *Header { return &r.header }

// Remark returns a line for the user if the type was in doubt, and otherwise "".
func (r *Reader) Remark() string { return r.remark }

// AddFacts gives the reader the facts file that belongs to the ZANKV file. Next then returns an
// error if the two don't fit together.
func (r *Reader) AddFacts(facts io.Reader, name string) (err error) {
	r.facts, err = NewFactsReader(facts, name, &r.header)
	return err
}

// Offset returns how much of the file was read.
func (r *Reader) Offset() int64 { return r.offset }

// Continue continues at a record whose offsets are known. The inputs must be io.Seekers.
func (r *Reader) Continue(offset, factsOffset int64) error {
	r.left, r.some = 0, false
	if r.facts != nil {
		if err := r.facts.seek(factsOffset); err != nil {
			return err
		}
	}
	return r.seek(offset)
}

// Next returns the next record, or the next piece of a large one. It returns io.EOF at the end of
// the file. The record belongs to the reader and is valid until the next call.
func (r *Reader) Next() (*Record, error) {
	if r.left > 0 {
		r.rec.Begins = false
		return r.piece()
	}
	r.rec.Offset = r.offset
	if _, err := r.in.Peek(1); err != nil {
		if !errors.Is(err, io.EOF) {
			return nil, r.fail(r.offset, err)
		}
		if r.facts != nil {
			if err := r.facts.End(); err != nil {
				return nil, err
			}
		}
		return nil, io.EOF
	}
	var err error
	if r.rec.Key, err = r.bytes(r.rec.Key[:0]); err != nil {
		return nil, err
	}
	r.rec.Begins = !r.some || string(r.rec.Key) != string(r.key)
	r.key, r.some = append(r.key[:0], r.rec.Key...), true
	if r.rec.Begins {
		r.read = 0
	}
	if r.rec.Begins && r.facts != nil {
		r.rec.FactsOffset = r.facts.offset
		if r.rec.Facts, err = r.facts.Next(r.rec.Key); err != nil {
			return nil, err
		}
	}
	if r.header.Type == KV {
		return r.value()
	}
	r.rec.hash = r.header.Type == Hash
	at := r.offset
	if r.left, err = r.number(); err != nil {
		return nil, r.fail(at, err)
	}
	if r.left == 0 {
		return nil, r.fail(at, fmt.Errorf("%w: a %s without elements", ErrCorrupt, r.header.Type))
	}
	return r.piece()
}

func (r *Reader) value() (_ *Record, err error) {
	if cap(r.data) > 4*pieceBytes {
		r.data = nil
	}
	if r.data, err = r.bytes(r.data[:0]); err != nil {
		return nil, err
	}
	// Zeros are what a power failure may leave of a file's end. They would be any number of
	// records with an empty key and value.
	if len(r.rec.Key) == 0 && len(r.data) == 0 && !r.rec.Begins {
		return nil, r.fail(r.rec.Offset, fmt.Errorf("%w: nothing but zeros", ErrCorrupt))
	}
	r.rec.Value, r.rec.Ends = r.data, true
	return &r.rec, nil
}

// continues reports whether the next record has the same key.
func (r *Reader) continues() bool {
	head, err := r.in.Peek(4)
	if err != nil || binary.BigEndian.Uint32(head) != uint32(len(r.key)) {
		return false
	}
	next, err := r.in.Peek(4 + len(r.key)) // keys that a store accepts are smaller than the buffer
	return err == nil && string(next[4:]) == string(r.key)
}

// piece reads elements until the piece is large enough or the record ends.
func (r *Reader) piece() (*Record, error) {
	if cap(r.data) > 4*pieceBytes {
		r.data = nil
	}
	r.data, r.ends, r.rec.Elements = r.data[:0], r.ends[:0], r.rec.Elements[:0]
	for r.left > 0 && len(r.data) < pieceBytes && len(r.rec.Elements) < pieceElements {
		var e Element
		if err := r.part(); err != nil {
			return nil, err
		}
		switch {
		case types[r.header.Type].pairs:
			if err := r.part(); err != nil {
				return nil, err
			}
		case r.header.Type == ZSet:
			if err := r.score(&e); err != nil {
				return nil, err
			}
		}
		r.rec.Elements = append(r.rec.Elements, e)
		r.left--
	}
	r.rec.Ends = r.left == 0 && !r.continues()
	// data may have moved while it grew, so the slices are taken only now.
	from, next := uint32(0), 0
	take := func() []byte {
		b := r.data[from:r.ends[next]:r.ends[next]]
		from, next = r.ends[next], next+1
		return b
	}
	for i := range r.rec.Elements {
		r.rec.Elements[i].Name = take()
		if types[r.header.Type].pairs {
			r.rec.Elements[i].Value = take()
		}
	}
	return &r.rec, r.expiries()
}

// expiries gives the fields of a piece their expiry.
func (r *Reader) expiries() (err error) {
	if r.facts == nil || r.header.Type != Hash {
		return nil
	}
	for i := range r.rec.Elements {
		e := &r.rec.Elements[i]
		at, err := r.facts.expiry(r.read, e.Name)
		if err != nil {
			return err
		}
		e.Score = float64(at)
		r.read++
	}
	return nil
}

func (r *Reader) part() (err error) {
	r.data, err = r.bytes(r.data)
	r.ends = append(r.ends, uint32(len(r.data)))
	return err
}

func (r *Reader) score(e *Element) error {
	at, end := r.offset, len(r.data)
	data, err := r.bytes(r.data)
	if err != nil {
		return err
	}
	text := data[end:]
	r.data = data[:end]
	if e.Score, err = strconv.ParseFloat(string(text), 64); err != nil || math.IsNaN(e.Score) {
		return r.fail(at, fmt.Errorf("%w: %.40q is no score", ErrCorrupt, text))
	}
	return nil
}
