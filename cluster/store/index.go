package store

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/event/library"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/store/index"
)

// The definition of a secondary index is an own row of kind OwnIndex. Its version is kept like that of a
// library (library.go). All other rows of an index belong to the replica, and are no content:
//
//	15 id 0000                                         progress of the build
//	15 id field 00 esc() esc(key) generation           the field has too many terms, or is too costly to read
//	15 id field 01 esc(term) esc(key) generation       the field has a term that begins so
//	15 id field 02 esc() esc(key) generation           the field's value doesn't fit its type
//	15 id field 03 esc() esc(key) generation           the document lacks the field, which has INDEXMISSING
//
// id is the first 8 bytes of the SHA-256 of the definition. field counts from 1, in 2 bytes. A JSON
// document has generation 0. Entries have no value. The progress is the format and then 01 for
// "built", or 00 and the first key that has no entries yet. Without that row no key has any.
const (
	entryMany    = 0x00
	entryTerm    = 0x01
	entryInvalid = 0x02
	entryMissing = 0x03

	indexIDEnd    = 1 + 8
	entryFieldEnd = indexIDEnd + 2

	// termBytes is how much of a term an entry holds.
	termBytes = 256
	// mostEntryBytes bounds the entries for one field of a key.
	mostEntryBytes = 256 << 10
	// keyEntryBytes bounds the entries for all fields of a key, and keyWork the bytes that are read to make
	// them. Each field has an equal share. Which entries a value has depends on these numbers, so they are
	// part of the format.
	keyEntryBytes = 16 << 20
	keyWork       = 64 << 20
)

// secondary is a secondary index of a store.
type secondary struct {
	*index.Definition
	code   []byte
	prefix []byte // 15 id
	// sources has the numbers of the fields with entries, by their hash field or path. names has its
	// keys in order.
	sources map[string][]int
	names   []string
	// litter counts the deleted entries that searches have passed over since they last reported a range.
	litter atomic.Int64

	// Only the goroutine that applies uses these.
	progress buildProgress
	dropped  bool
}

// buildProgress says which keys have entries: all, or those below next.
type buildProgress struct {
	built bool
	next  []byte
}

func newSecondary(code []byte) (*secondary, error) {
	d, err := index.Decode(code)
	if err != nil {
		return nil, formatf("index %.80q: it was written by a newer program", code)
	}
	sum := sha256.Sum256(code)
	x := &secondary{Definition: d, code: bytes.Clone(code), prefix: append([]byte{famIndex}, sum[:8]...)}
	x.sources = map[string][]int{}
	for i, f := range d.Fields {
		if f.NoIndex {
			continue
		}
		if x.sources[f.Source] = append(x.sources[f.Source], i); len(x.sources[f.Source]) == 1 {
			x.names = append(x.names, f.Source)
		}
	}
	slices.Sort(x.names)
	return x, nil
}

func (x *secondary) keyType() event.Type {
	if x.JSON {
		return event.TypeJSON
	}
	return event.TypeHash
}

// holds reports whether the index has entries for a key of this name and type.
func (x *secondary) holds(key []byte, t event.Type) bool {
	return t == x.keyType() && x.Covers(key) && (x.progress.built || bytes.Compare(key, x.progress.next) < 0)
}

// rows returns the range of all rows of the index, and entries that of its entries.
func (x *secondary) rows() engine.Range {
	return engine.Range{Lower: x.prefix, Upper: prefixEnd(nil, x.prefix)}
}

func (x *secondary) entries() engine.Range {
	return engine.Range{Lower: x.appendField(nil, 0), Upper: prefixEnd(nil, x.prefix)}
}

func (x *secondary) progressKey() []byte { return x.appendField(nil, -1) }

func (x *secondary) appendField(dst []byte, field int) []byte {
	return binary.BigEndian.AppendUint16(append(dst, x.prefix...), uint16(field+1))
}

// kindRange returns the range of a field's entries of one kind.
func (x *secondary) kindRange(field int, kind byte) index.Span {
	return index.Span{From: append(x.appendField(nil, field), kind), To: append(x.appendField(nil, field), kind+1)}
}

// termBytes returns how much of a field's terms its entries hold.
func (x *secondary) termBytes(field int) int {
	if n := x.Fields[field].PrefixLen; n > 0 {
		return min(n, termBytes)
	}
	return termBytes
}

// listsMissing reports whether the keys that lack a field have an entry. Hashes don't: each of their entries
// belongs to a field's row.
func (x *secondary) listsMissing(field int) bool { return x.JSON && x.Fields[field].IndexMissing }

// fieldWork is the budget for the terms of a field's entries.
func (x *secondary) fieldWork() int { return keyWork / len(x.Fields) }

// entryMaker makes the keys of entries. It is for one goroutine.
type entryMaker struct {
	terms index.Terms
	key   []byte
	work  int // bytes read and made since the last takeWork
}

func (e *entryMaker) takeWork() (work int) {
	work, e.work = e.work, 0
	return work
}

// ofValue visits the entries for a value: that of the field in a hash, or a whole document. The same
// entry may come twice. It is borrowed.
func (e *entryMaker) ofValue(x *secondary, field int, value, key []byte, generation uint64, visit func([]byte)) {
	read := x.Fields[field].Read(e.terms, value, x.fieldWork())
	e.terms, e.work = read.Terms, e.work+read.Work
	switch {
	case !read.Invalid:
		e.ofReading(x, field, read, key, generation, visit)
	case read.Work > x.fieldWork():
		visit(e.entry(x, field, entryMany, nil, key, generation))
	default:
		visit(e.entry(x, field, entryInvalid, nil, key, generation))
	}
	if cap(e.terms) > keepBatch {
		e.terms = nil
	}
}

// ofReading is ofValue for a valid value that has been read.
func (e *entryMaker) ofReading(
	x *secondary, field int, read index.Reading, key []byte, generation uint64, visit func([]byte),
) {
	if read.Missing && x.listsMissing(field) {
		visit(e.entry(x, field, entryMissing, nil, key, generation))
	}
	most, room := x.termBytes(field), min(mostEntryBytes, keyEntryBytes/len(x.Fields))
	for term := range read.Terms.All() {
		if room -= entryFieldEnd + min(len(term), most) + len(key); room < 0 {
			visit(e.entry(x, field, entryMany, nil, key, generation))
			return
		}
	}
	for term := range read.Terms.All() {
		visit(e.entry(x, field, entryTerm, term[:min(len(term), most)], key, generation))
	}
}

func (e *entryMaker) entry(x *secondary, field int, kind byte, term, key []byte, generation uint64) []byte {
	e.key = appendEscaped(append(x.appendField(e.key[:0], field), kind), term)
	e.key = binary.BigEndian.AppendUint64(appendEscaped(e.key, key), generation)
	e.work += len(e.key)
	return e.key
}

// indexEntry is the decoded key of an entry. It keeps its memory for the next one.
type indexEntry struct {
	field      int
	kind       byte
	term, key  []byte
	generation uint64
}

func (e *indexEntry) decode(x *secondary, row []byte) error {
	var rest []byte
	ok := len(row) > entryFieldEnd
	if ok {
		e.field, e.kind = int(binary.BigEndian.Uint16(row[indexIDEnd:]))-1, row[entryFieldEnd]
		e.term, rest, ok = cutEscaped(e.term[:0], row[entryFieldEnd+1:])
	}
	if ok {
		e.key, rest, ok = cutEscaped(e.key[:0], rest)
	}
	if !ok || len(rest) != 8 || e.field < 0 || e.field >= len(x.Fields) {
		return corruptf("entry of index %q: key % x", x.Name, clip(row))
	}
	e.generation = binary.BigEndian.Uint64(rest)
	return nil
}

func (x *secondary) readProgress(r engine.Reader) (buildProgress, error) {
	row, ok, err := r.Get(nil, x.progressKey())
	if err != nil || !ok {
		return buildProgress{}, err
	}
	if err := checkRow("index progress", row, 2); err != nil {
		return buildProgress{}, err
	}
	return buildProgress{built: row[1] == 1, next: row[2:]}, nil
}

func (x *secondary) putProgress(b *engine.Batch, p buildProgress) {
	if p.built {
		b.Put(x.progressKey(), []byte{rowFormat, 1})
	} else {
		b.Put(x.progressKey(), append([]byte{rowFormat, 0}, p.next...))
	}
}

// indexSet is the indexes of a store, sorted by name. It is replaced as a whole.
type indexSet struct {
	all         []*secondary
	definitions []*index.Definition // of the same
	digest      uint64              // the sum of their ids
}

func (s *Store) setIndexes(all []*secondary) {
	slices.SortFunc(all, func(a, b *secondary) int { return strings.Compare(a.Name, b.Name) })
	set := &indexSet{all: all}
	for _, x := range all {
		set.definitions = append(set.definitions, x.Definition)
		set.digest += binary.BigEndian.Uint64(x.prefix[1:])
	}
	s.indexes.Store(set)
}

// named returns the index with a name, or nil.
func (set *indexSet) named(name string) *secondary {
	compare := func(x *secondary, name string) int { return strings.Compare(x.Name, name) }
	i, ok := slices.BinarySearchFunc(set.all, name, compare)
	if !ok {
		return nil
	}
	return set.all[i]
}

// Indexes returns the definitions of the secondary indexes, sorted by name. The caller must not change
// them. Any goroutine may call it.
func (s *Store) Indexes() []*index.Definition { return s.indexes.Load().definitions }

// IndexDigest returns a number that is equal in stores with the same definitions of secondary indexes.
// Any goroutine may call it.
func (s *Store) IndexDigest() uint64 { return s.indexes.Load().digest }

func (s *Store) openIndexes() error {
	var all []*secondary
	prefix := appendOwnKey(nil, event.OwnIndex, nil)
	err := scan(s.engine, prefix, prefixEnd(nil, prefix), func(_, code []byte) (bool, error) {
		x, err := newSecondary(code)
		if err == nil {
			all = append(all, x)
			x.progress, err = x.readProgress(s.engine)
		}
		return true, err
	})
	if err != nil {
		return fmt.Errorf("store: read the indexes of %s: %w", s.id, err)
	}
	s.setIndexes(all)
	return nil
}

// define projects a change of a definition. Readers may see it before the commit: the entry is
// committed in the log, and a new index answers nothing until it is built.
func (a *Apply) define(o *event.OwnChange) error {
	set := a.s.indexes.Load()
	name, _ := library.IndexOf(string(o.ID))
	old := set.named(name)
	if old != nil && bytes.Equal(old.code, o.Value) {
		return nil
	}
	all := slices.DeleteFunc(slices.Clone(set.all), func(x *secondary) bool { return x == old })
	if old != nil {
		rows := old.rows()
		a.batch.DeleteRange(rows.Lower, rows.Upper)
		if old.dropped = true; a.OnIndexDropped != nil {
			a.OnIndexDropped(rows)
		}
	}
	if len(o.Value) == 0 {
		a.batch.Delete(a.key)
	} else {
		x, err := newSecondary(o.Value)
		if err != nil {
			return err
		}
		all = append(all, x)
		a.batch.Put(a.key, o.Value)
	}
	a.state.Indexed = len(all) > 0
	a.s.setIndexes(all)
	return nil
}
