package command

import (
	"bytes"
	"slices"

	"github.com/zankv/zankv/cdc/event"
)

// bitString reads and writes the bits of a string. It loads each segment that it touches once, and
// save emits the changed ones. It uses the context's row and scratch memory, so the command must do
// no other work between openBits and save.
type bitString struct {
	c   *Context
	key []byte
	r   *row
	// size is the string's length in bytes after the change.
	size    int64
	touched []segment // sorted by number
}

// segment is a loaded segment. Its SegmentBytes bytes begin at place in Context.text.
type segment struct {
	number  int64
	offset  int
	length  int // of the stored row
	prev    event.Version
	exists  bool
	changed bool
}

// openBits opens key for work on its bits. After save the string has at least size bytes. If the
// key isn't a string, it replies WRONGTYPE and ok is false.
func (c *Context) openBits(key []byte, size int64) (b bitString, ok bool, err error) {
	r, ok, err := c.lookText(key)
	if !ok {
		return bitString{}, false, err
	}
	return c.bitsOf(key, r, size), true, nil
}

// bitsOf is openBits for a string whose row is r.
func (c *Context) bitsOf(key []byte, r *row, size int64) bitString {
	c.text = c.text[:0]
	return bitString{c: c, key: key, r: r, size: max(size, r.liveSize())}
}

// plain reports whether the key was a plain string before the change.
func (b *bitString) plain() bool { return b.r.live && b.r.Type == event.TypeString }

// load loads a segment unless it is loaded already, and returns its index in touched.
func (b *bitString) load(number int64) (int, error) {
	i, found := slices.BinarySearchFunc(b.touched, number, func(s segment, n int64) int { return int(s.number - n) })
	if found {
		return i, nil
	}
	s := segment{number: number, offset: len(b.c.text)}
	var content []byte
	switch {
	case b.plain():
		v := b.r.Value
		content = v[min(int64(len(v)), number*event.SegmentBytes):min(int64(len(v)), (number+1)*event.SegmentBytes)]
	default:
		var sub [4]byte
		e, ok, err := b.c.element(b.key, b.r, segmentSub(sub[:0], number))
		if err != nil {
			return 0, err
		}
		s.prev, s.exists = e.Version, ok
		content = e.Value[:min(len(e.Value), event.SegmentBytes)]
		s.length = len(content)
	}
	b.c.text = append(b.c.text, content...)
	b.c.text = append(b.c.text, zeros[:event.SegmentBytes-len(content)]...)
	b.touched = slices.Insert(b.touched, i, s)
	return i, nil
}

func (b *bitString) bytes(s *segment) []byte {
	return b.c.text[s.offset : s.offset+event.SegmentBytes]
}

// at reads one byte. Bytes beyond the end are zero.
func (b *bitString) at(n int64) (byte, error) {
	if n >= b.size {
		return 0, nil
	}
	i, err := b.load(n / event.SegmentBytes)
	if err != nil {
		return 0, err
	}
	return b.bytes(&b.touched[i])[n%event.SegmentBytes], nil
}

// put writes those bits of byte n that mask selects. The byte must lie within size.
func (b *bitString) put(n int64, value, mask byte) error {
	i, err := b.load(n / event.SegmentBytes)
	if err != nil {
		return err
	}
	s := &b.touched[i]
	p := &b.bytes(s)[n%event.SegmentBytes]
	if is := *p&^mask | value&mask; is != *p {
		*p, s.changed = is, true
	}
	return nil
}

// write writes part from byte offset on. All of it must lie within size.
func (b *bitString) write(offset int64, part []byte) error {
	for len(part) > 0 {
		i, err := b.load(offset / event.SegmentBytes)
		if err != nil {
			return err
		}
		s := &b.touched[i]
		into := b.bytes(s)[offset%event.SegmentBytes:]
		n := min(len(part), len(into))
		if !bytes.Equal(into[:n], part[:n]) {
			copy(into, part[:n])
			s.changed = true
		}
		offset, part = offset+int64(n), part[n:]
	}
	return nil
}

// field reads width bits, at most 64, from offset on. The first bit is the most significant one.
func (b *bitString) field(offset int64, width int) (value uint64, err error) {
	for width > 0 {
		one, err := b.at(offset / 8)
		if err != nil {
			return 0, err
		}
		n := min(width, 8-int(offset%8)) // bits of this byte
		part := one >> (8 - int(offset%8) - n) & (1<<n - 1)
		value = value<<n | uint64(part)
		offset, width = offset+int64(n), width-n
	}
	return value, nil
}

// setField writes the lowest width bits of value, at most 64, at offset.
func (b *bitString) setField(offset int64, width int, value uint64) error {
	for width > 0 {
		n := min(width, 8-int(offset%8))
		shift := 8 - int(offset%8) - n
		part := byte(value>>(width-n)) & (1<<n - 1)
		if err := b.put(offset/8, part<<shift, (1<<n-1)<<shift); err != nil {
			return err
		}
		offset, width = offset+int64(n), width-n
	}
	return nil
}

// grown reports whether the string is new or has become longer.
func (b *bitString) grown() bool { return !b.r.live || b.size > b.r.size() }

func (b *bitString) changed() bool {
	return b.grown() || slices.ContainsFunc(b.touched, func(s segment) bool { return s.changed })
}

// save emits the change, if any.
func (b *bitString) save() error {
	if !b.changed() {
		return nil
	}
	if b.size <= event.SegmentBytes && (b.plain() || !b.r.live) {
		i, err := b.load(0)
		if err == nil {
			b.c.emitValue(b.key, b.bytes(&b.touched[i])[:b.size], b.r)
		}
		return err
	}
	if b.grown() { // the mutation needs a segment to report the growth: take the one with the new end
		i, err := b.load((b.size - 1) / event.SegmentBytes)
		if err != nil {
			return err
		}
		b.touched[i].changed = true
	}
	if b.plain() {
		b.convert()
	} else {
		b.emit()
	}
	return nil
}

// emit emits the changed segments of a bitmap.
func (b *bitString) emit() {
	m := b.c.change(event.OpBits, b.key, b.r)
	m.Count = uint64(b.size)
	if !b.r.live && !m.Whole && b.c.Replicates {
		// The key may have lost its last element after another cluster wrote a string that is
		// still to come. That string is hidden, and must not come back under these bits.
		m.Floor = b.r.Version
	}
	for i := range b.touched {
		s := &b.touched[i]
		if !s.changed {
			continue
		}
		value := trimZeros(b.bytes(s))
		if b.c.Replicates {
			value = b.bytes(s)[:max(len(value), b.leastLength(s))]
		}
		m.Elements = append(m.Elements, event.Element{Sub: b.c.segmentSub(s.number), Value: value, Prev: s.prev, Exists: s.exists})
	}
	b.c.emitChange(m)
}

// leastLength returns the length of a segment's row if other clusters get it. An empty segment would
// have no row, and so no version that another cluster meets. The last segment reaches to the
// string's end, and no row gets shorter. So the rows that outlast another cluster's write of the
// whole key give the same length in every cluster, even if one of them has seen earlier rows.
func (b *bitString) leastLength(s *segment) int {
	if end := b.size - s.number*event.SegmentBytes; end <= event.SegmentBytes {
		return int(end)
	}
	return max(1, s.length)
}

// convert emits a plain string, with its changes, as a bitmap.
func (b *bitString) convert() {
	m := b.c.replaceBits(b.key, b.r, b.size)
	m.ExpireAt, m.ExpiryVersion = b.r.ExpireAt, b.r.ExpiryVersion
	value, touched := b.r.Value, b.touched
	for n, at := int64(0), 0; at < len(value) || len(touched) > 0; n, at = n+1, at+event.SegmentBytes {
		part := value[min(at, len(value)):min(at+event.SegmentBytes, len(value))]
		if len(part) == 0 {
			// The value has ended: skip the empty segments before the next touched one.
			n = touched[0].number
		}
		if len(touched) > 0 && touched[0].number == n {
			part, touched = b.bytes(&touched[0]), touched[1:]
		}
		b.c.appendSegment(m, n, part)
	}
	b.c.emitBits(m)
}

// replaceBits begins a write of the whole key as a bitmap of size bytes. appendSegment and then
// emitBits complete it.
func (c *Context) replaceBits(key []byte, r *row, size int64) *event.Mutation {
	m := c.replace(event.OpBits, key, r)
	m.Count = uint64(size)
	return m
}

// appendSegment adds a segment to the bitmap that replaceBits began, unless the segment is all
// zero.
func (c *Context) appendSegment(m *event.Mutation, number int64, part []byte) {
	if part = trimZeros(part); len(part) > 0 {
		m.Elements = append(m.Elements, event.Element{Sub: c.segmentSub(number), Value: part})
	}
}

// emitBits emits the mutation that replaceBits began. A mutation needs an element, so a bitmap with
// no bit set has its last segment, empty.
func (c *Context) emitBits(m *event.Mutation) {
	if len(m.Elements) == 0 {
		m.Elements = append(m.Elements, event.Element{Sub: c.segmentSub((int64(m.Count) - 1) / event.SegmentBytes)})
	}
	c.emitChange(m)
}

// segmentSub returns the subkey of a segment, in memory that isn't reused.
func (c *Context) segmentSub(number int64) []byte {
	var sub [4]byte
	return c.hold(segmentSub(sub[:0], number))
}

func trimZeros(p []byte) []byte { return bytes.TrimRight(p, "\x00") }
