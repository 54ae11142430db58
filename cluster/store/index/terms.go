package index

import (
	"bytes"
	"encoding/binary"
	"iter"
	"math"
	"strconv"
	"unicode/utf8"

	"github.com/zankv/zankv/cluster/store/jsondoc"
)

// Terms are the terms of one field of a key, each after its length. Entries on disk are made of them,
// so a value must give the same terms in every release.
//
//	Tag           the text without spaces at its ends; in lower case, unless CaseSensitive. It is empty
//	              only with IndexEmpty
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

func (t Terms) add(term []byte) Terms {
	return append(binary.AppendUvarint(t, uint64(len(term))), term...)
}

func (t Terms) addNumber(bits uint64) Terms { return binary.BigEndian.AppendUint64(append(t, 8), bits) }

// MaxWork is the greatest budget for Read. A query that needs more for one value is too slow.
const MaxWork = 256 << 20

// Reading is the content of one field of a key.
type Reading struct {
	Terms Terms
	// Work is the number of bytes that were read. A path may read the same ones many times.
	Work int
	// Invalid says that the value doesn't fit the field's type, or that Work exceeds the budget. There are
	// no terms then.
	Invalid bool
	// Missing says that the hash lacks the field, or that the path matches nothing. Null is a match.
	Missing bool

	beginsEmpty bool // the first tag is empty, and isn't among the terms
}

// SortTerm returns the term by which the key is sorted. ok is false if there is none. An empty tag counts
// even if the field doesn't index it.
func (r Reading) SortTerm() (term []byte, ok bool) {
	if r.beginsEmpty {
		return nil, true
	}
	for term := range r.Terms.All() {
		return term, true
	}
	return nil, false
}

// Read reads the value of a hash field, or a whole JSON document. The terms are in buf's memory. Read gives
// up when its work exceeds the budget.
func (f *Field) Read(buf Terms, value []byte, budget int) Reading {
	r := Reading{Terms: buf[:0], Work: min(len(value), budget+1)}
	var valid bool
	switch {
	case len(value) > budget:
	case f.path == nil:
		valid = f.addText(&r, value)
	default:
		valid = f.addDocument(&r, value, budget)
	}
	if !valid {
		return Reading{Terms: r.Terms[:0], Work: r.Work, Invalid: true}
	}
	return r
}

func (f *Field) addDocument(r *Reading, document []byte, budget int) (valid bool) {
	found, err := f.path.ReadWithin(document, budget)
	if err != nil {
		r.Work = budget + 1
		return false
	}
	r.Work, r.Missing = found.Scanned()+found.Size(), found.Len() == 0
	valid = r.Work <= budget
	for i := 0; valid && i < found.Len(); i++ {
		if v := found.Value(i); jsondoc.KindOf(v) != jsondoc.Array {
			valid = f.addJSON(r, v)
			continue
		}
		jsondoc.Each(found.Value(i), func(_, item []byte) bool {
			valid = f.addJSON(r, item)
			return valid
		})
	}
	return valid
}

func (f *Field) addJSON(r *Reading, value []byte) (valid bool) {
	switch kind := jsondoc.KindOf(value); {
	case kind == jsondoc.Null:
		return true
	case f.Type == Tag && kind == jsondoc.String:
		return f.addText(r, jsondoc.Unquote(value))
	case f.Type == Tag && kind == jsondoc.Bool, f.Type == Numeric && (kind == jsondoc.Integer || kind == jsondoc.Number):
		return f.addText(r, value)
	}
	return false
}

func (f *Field) addText(r *Reading, text []byte) (valid bool) {
	switch f.Type {
	case String:
		r.Terms = r.Terms.add(text)
	case Numeric:
		x, ok := parseFloat(text)
		if !ok {
			return false
		}
		r.Terms = r.Terms.addNumber(floatBits(x))
	case Int64, Int32:
		n, ok := parseInt(text)
		if !ok || f.Type == Int32 && n != int64(int32(n)) {
			return false
		}
		r.Terms = r.Terms.addNumber(intBits(n))
	default:
		f.addTags(r, text)
	}
	return true
}

func (f *Field) addTags(r *Reading, text []byte) {
	for more := true; more; {
		tag := text
		if more = f.Separator != ""; more {
			tag, text, more = bytes.Cut(text, []byte(f.Separator))
		}
		if tag = bytes.Trim(tag, spaces); len(tag) > 0 || f.IndexEmpty {
			r.Terms = r.Terms.add(f.fold(tag))
		} else if len(r.Terms) == 0 {
			r.beginsEmpty = true
		}
	}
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
