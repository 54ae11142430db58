package index

import (
	"bytes"
	"encoding/binary"
	"iter"
	"math"
	"strconv"
	"unicode/utf8"

	"github.com/zankv/zankv/cluster/command/jsondoc"
)

// Terms are the terms of one field of a key, each after its length. Entries on disk are made of them,
// so a value must give the same terms in every release.
//
//	Tag           the text without spaces at its ends; in lower case, unless CaseSensitive
//	String        the value
//	Numeric       8 bytes, big-endian: the double with its sign bit inverted, or all bits if it is negative
//	Int64, Int32  8 bytes, big-endian: the integer with its sign bit inverted
type Terms []byte

// All iterates over the terms.
func (t Terms) All() iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for len(t) > 0 {
			n, head := binary.Uvarint(t)
			end := head + int(n)
			if !yield(t[head:end:end]) {
				return
			}
			t = t[end:]
		}
	}
}

// First returns the first term, by which the key is sorted. ok is false if there is none.
func (t Terms) First() (term []byte, ok bool) {
	for term := range t.All() {
		return term, true
	}
	return nil, false
}

func (t Terms) add(term []byte) Terms {
	return append(binary.AppendUvarint(t, uint64(len(term))), term...)
}

func (t Terms) addNumber(bits uint64) Terms { return binary.BigEndian.AppendUint64(append(t, 8), bits) }

// MaxWork is the greatest budget for Terms. A query that needs more for one value is too slow.
const MaxWork = 256 << 20

// Terms returns the terms of a value in buf's memory. The value is that of the hash field, or the whole
// JSON document. If the value doesn't fit the field's type, it has no terms and valid is false.
//
// work is the number of bytes to read; a path may read the same ones many times. If it exceeds the budget,
// Terms gives up, and valid is false too.
func (f *Field) Terms(buf Terms, value []byte, budget int) (terms Terms, valid bool, work int) {
	terms = buf[:0]
	if len(value) > budget {
		return terms, false, budget + 1
	}
	if f.path == nil {
		terms, valid = f.addText(terms, value)
		return terms, valid, len(value)
	}
	found, err := f.path.ReadWithin(value, budget)
	if err != nil {
		return terms, false, budget + 1
	}
	work = found.Scanned() + found.Size()
	valid = work <= budget
	for i := 0; valid && i < found.Len(); i++ {
		if v := found.Value(i); jsondoc.KindOf(v) != jsondoc.Array {
			terms, valid = f.addJSON(terms, v)
			continue
		}
		jsondoc.Each(found.Value(i), func(_, item []byte) bool {
			terms, valid = f.addJSON(terms, item)
			return valid
		})
	}
	if !valid {
		terms = terms[:0]
	}
	return terms, valid, work
}

func (f *Field) addJSON(t Terms, value []byte) (Terms, bool) {
	switch kind := jsondoc.KindOf(value); {
	case kind == jsondoc.Null:
		return t, true
	case f.Type == Tag && kind == jsondoc.String:
		return f.addText(t, jsondoc.Unquote(value))
	case f.Type == Tag && kind == jsondoc.Bool, f.Type == Numeric && (kind == jsondoc.Integer || kind == jsondoc.Number):
		return f.addText(t, value)
	}
	return t, false
}

func (f *Field) addText(t Terms, text []byte) (Terms, bool) {
	switch f.Type {
	case String:
		return t.add(text), true
	case Numeric:
		x, ok := parseFloat(text)
		if !ok {
			return t, false
		}
		return t.addNumber(floatBits(x)), true
	case Int64, Int32:
		n, ok := parseInt(text)
		if !ok || f.Type == Int32 && n != int64(int32(n)) {
			return t, false
		}
		return t.addNumber(intBits(n)), true
	}
	for more := true; more; {
		tag := text
		if more = f.Separator != ""; more {
			tag, text, more = bytes.Cut(text, []byte(f.Separator))
		}
		if tag = bytes.Trim(tag, spaces); len(tag) > 0 {
			t = t.add(f.fold(tag))
		}
	}
	return t, true
}

const spaces = " \t\r\n\v\f"

// fold returns a text as the field compares it.
func (f *Field) fold(text []byte) []byte {
	switch {
	case f.Type != Tag || f.CaseSensitive:
		return text
	case utf8.Valid(text):
		return bytes.ToLower(text)
	}
	folded := bytes.Clone(text) // ToLower would make all invalid bytes equal
	for i, b := range folded {
		if 'A' <= b && b <= 'Z' {
			folded[i] += 'a' - 'A'
		}
	}
	return folded
}

// longestNumber is more than the digits of any double.
const longestNumber = 1100

func parseFloat(text []byte) (float64, bool) {
	if len(text) > longestNumber {
		return 0, false
	}
	x, err := strconv.ParseFloat(string(text), 64)
	return x, err == nil && !math.IsNaN(x)
}

func parseInt(text []byte) (int64, bool) {
	if len(text) > longestNumber {
		return 0, false
	}
	n, err := strconv.ParseInt(string(text), 10, 64)
	return n, err == nil
}

const signBit = 1 << 63

func floatBits(x float64) uint64 {
	if x < 0 {
		return ^math.Float64bits(x)
	}
	return math.Float64bits(x) | signBit // also turns -0 into 0
}

func intBits(n int64) uint64 { return uint64(n) ^ signBit }

// IntOf returns the integer that a term of an Int64 or Int32 stands for.
func IntOf(term []byte) int64 { return int64(binary.BigEndian.Uint64(term) ^ signBit) }
