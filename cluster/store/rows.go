package store

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/engine"
)

// RowReader reads a snapshot's content as mutations that recreate it. A reader that doesn't have
// the log from its beginning starts with these. Folded in order (event.Fold), they give every live
// key with its meta row and its elements.
//
// Keys come in byte order. Keys whose expiry is at or before State.Wall, the partition's own clock,
// are left out, whether or not the log already contains their removal. Fields that have expired are there as
// long as their rows are, because the key's Count has them; their removal follows in the log. So two replicas at one
// position return the same rows. The log may continue with an OpExpire, or any other op, of a key
// that was left out.
//
// A string is one OpSet. A collection is one or more mutations of the op that writes its elements:
// OpHSet, OpSAdd and OpZAdd with members in byte order, OpRPush in the list's order, OpBits, OpXSet. Each
// has at most about 256 KiB, or one element. The first has Whole set; the others add to it. How a
// collection is split depends only on its content. The fields of a mutation:
//
//	Version, KeyVersion      Meta.Version (KeyVersion only of collections)
//	Prev                     absent; Version in the mutations after a collection's first
//	Floor, ExpiryVersion     as stored, and so are ExpireAt, Generation and Value (Meta.Value)
//	Count                    elements up to and including this mutation, so Meta.Count after the last one;
//	                         for a bitmap always its length
//	Group, Command, Origin, Before, tombstones   empty
//
// The fields of an element, in addition to those that event.Element describes for the op:
//
//	Prev, Exists, Was        for fields, members and segments: the element's version, true, and its score. So
//	                         Prev is the prev that the element's next change will name. The mutation's
//	                         version is the key's, the latest of its elements' versions.
//	Prev, Exists             for a list's items and a stream's rows: absent. The key is the register; its next
//	                         change will name Version.
//
// A bitmap without any bit set has one element: its last segment, empty. The mutations are for
// readers that recreate the content, not for Apply: they mark elements as existing that don't exist
// where the mutations are applied.
//
// A RowReader is for one goroutine. It uses as much memory as one call of Next returns.
type RowReader struct {
	state    State
	reader   engine.Reader
	meta     engine.Iterator
	elements engine.Iterator // opened at the first collection
	started  bool
	limit    int // bytes that end a Next: rowsBytes

	// The collection being read. meta stands on its key.
	inside  bool
	begun   bool // its first mutation was returned
	keyRead bool // the key that meta stands on was read
	m       event.Meta
	count   uint64
	content uint64 // bytes of the elements that were read
	prefix  []byte // common prefix of its element rows

	tombstones *tombstoneReader // only for FullRows

	// omitted counts the keys that were left out. The keys up to after are counted last, with the
	// iterator below.
	omitted uint64
	after   []byte
	below   engine.Iterator
	// before ends the rows, if it isn't empty. The keys from there on are counted before those up
	// to after.
	before []byte
	// only lists the keys that are to be read, in order, if picked.
	only   [][]byte
	picked bool
	// taken counts those that were read, from snap.
	taken int
	snap  *Snapshot
	most  uint64 // see Truncate

	rows  []event.Mutation
	parts []event.Element
	arena []byte
	size  int
	// visited is roughly the number of rows that Next has looked at.
	visited int
}

const (
	// rowsBytes is the size at which a Next, or one mutation of a collection, ends.
	rowsBytes = 256 << 10
	// rowBytes and partBytes are the assumed overhead of a mutation and of an element, beside keys
	// and values. It is larger in memory than in the log.
	rowBytes, partBytes = 64, 48
	// visitedAtOnce bounds the keys and tombstones that one Next looks at. If all of them are left
	// out, Next returns no mutations.
	visitedAtOnce = 1 << 16
	// arenaKept bounds the memory that is kept for the next Next after a large value.
	arenaKept = 1 << 20
)

// Rows reads the keys above afterKey, or all keys if it is empty. The caller closes the reader
// first and then the snapshot.
func (n *Snapshot) Rows(afterKey []byte) (*RowReader, error) {
	state, err := n.State()
	if err != nil {
		return nil, err
	}
	lower := []byte{famMeta}
	if len(afterKey) > 0 {
		lower = append(appendMetaKey(nil, afterKey), 0)
	}
	it, err := n.reader.NewIterator(lower, []byte{famMeta + 1})
	if err != nil {
		return nil, iterateError(lower, err)
	}
	return &RowReader{
		snap: n, state: state, reader: n.reader, meta: it, limit: rowsBytes, after: bytes.Clone(afterKey),
	}, nil
}

// FullRows is Rows for a reader that continues from the state exactly as the source does. It leaves
// out nothing that may affect the decision on a later change. Expired keys are included as long as
// their rows exist. Deletions are included as tombstones above the watermark, in key order among
// the other rows:
//
//   - A deleted key is one OpDel. Version, Floor, ExpireAt and ExpiryVersion are its tombstone's.
//   - Deleted elements follow the rows of their key, as ops that remove elements of its type; for a
//     deleted key, as OpHDel. Version, KeyVersion, Floor, ExpireAt, ExpiryVersion, Generation and
//     Count are the key's, as in its other rows. An element's Prev is its tombstone's version.
//     Tombstones at or below the floor are left out, and so are those of a key whose type keeps
//     none.
func (n *Snapshot) FullRows(afterKey []byte) (*RowReader, error) {
	r, err := n.Rows(afterKey)
	if err != nil {
		return nil, err
	}
	if r.tombstones, err = n.openTombstones(afterKey); err != nil {
		r.Close()
		return nil, err
	}
	return r, nil
}

// Until leaves out the keys from before on. Call it before the first Next, and not for FullRows.
func (r *RowReader) Until(before []byte) { r.before = bytes.Clone(before) }

// Only reads just these keys, which are in ascending order and belong to the caller. Omitted counts
// nothing then. Call it before the first Next.
func (r *RowReader) Only(keys [][]byte) { r.only, r.picked = keys, true }

// State returns the snapshot's state.
func (r *RowReader) State() State { return r.state }

// Close releases the iterators.
func (r *RowReader) Close() {
	r.meta.Close()
	if r.elements != nil {
		r.elements.Close()
	}
	if r.tombstones != nil {
		r.tombstones.it.Close()
	}
	if r.below != nil {
		r.below.Close()
	}
}

// Omitted returns the number of keys that were left out. It is complete after Next has returned
// io.EOF. Omitted keys and returned keys must add up to State.Keys; otherwise the engine skipped a
// part of its rows.
func (r *RowReader) Omitted() uint64 { return r.omitted }

// countBelow counts some of the keys up to afterKey, read from the same engine. It returns io.EOF
// when all are counted.
func (r *RowReader) countBelow() ([]event.Mutation, error) {
	if r.below == nil {
		it, err := r.reader.NewIterator([]byte{famMeta}, append(appendMetaKey(nil, r.after), 0))
		if err != nil {
			return nil, iterateError([]byte{famMeta}, err)
		}
		r.below = it
		it.First()
	}
	r.omitted += uint64(r.below.Skip(visitedAtOnce, nil))
	switch {
	case r.below.Valid():
		return nil, nil
	case r.below.Err() != nil:
		return nil, iterateError([]byte{famMeta}, r.below.Err())
	}
	r.after = nil
	return nil, io.EOF
}

// Next returns the next mutations: about 256 KiB of them, at most twice that, or a single larger
// one. They belong to the reader and are valid until the next call. An empty result without an
// error means that all rows visited so far were left out; call Next again. io.EOF means that all
// mutations were returned.
func (r *RowReader) Next() ([]event.Mutation, error) {
	clear(r.rows)
	clear(r.parts)
	r.rows, r.parts, r.arena, r.size = r.rows[:0], r.parts[:0], r.arena[:0], 0
	if cap(r.arena) > arenaKept {
		r.arena = nil
	}
	for r.visited = 0; r.size < r.limit && r.visited < visitedAtOnce; r.visited++ {
		more, err := r.nextKey()
		if err != nil {
			return nil, err
		}
		if !more {
			return r.last()
		}
		if !r.inside {
			continue
		}
		if err := r.collection(); err != nil {
			return nil, fmt.Errorf("key %q: %w", clip(r.key()), err)
		}
	}
	return r.rows, nil
}

func (r *RowReader) last() ([]event.Mutation, error) {
	switch {
	case len(r.rows) > 0:
		return r.rows, nil
	case r.picked:
		return nil, io.EOF
	case r.ended():
		r.omitted += uint64(r.meta.Skip(visitedAtOnce, nil))
		return nil, nil
	case len(r.after) > 0:
		return r.countBelow()
	}
	return nil, io.EOF
}

// ended reports whether the current key is one that Until leaves out.
func (r *RowReader) ended() bool {
	return len(r.before) > 0 && r.meta.Valid() && bytes.Compare(r.key(), r.before) >= 0
}

func (r *RowReader) key() []byte { return r.meta.Key()[1:] }

// nextKey moves to the next key, unless the current collection isn't read to its end. It adds
// strings and tombstones to the rows at once. It returns false if no key is left.
func (r *RowReader) nextKey() (more bool, err error) {
	if r.inside {
		return true, nil
	}
	if r.tombstones != nil && r.keyRead {
		if took, err := r.addElementTombstones(); took || err != nil {
			return true, err
		}
	}
	if more = r.advance(); !more && r.meta.Err() != nil {
		return false, iterateError([]byte{famMeta}, r.meta.Err())
	}
	if r.tombstones != nil && r.picked {
		if found, err := r.skipToWanted(); !found || err != nil {
			return false, err
		}
		more = r.meta.Valid()
	}
	if r.tombstones != nil && r.tombstones.before(r.meta) {
		return true, r.addDeletedKey()
	}
	if !more || r.ended() {
		return false, nil
	}
	r.keyRead = true
	if err := decodeMeta(&r.m, r.meta.Value()); err != nil {
		return false, fmt.Errorf("key %q: %w", clip(r.key()), err)
	}
	switch {
	case r.tombstones == nil && r.m.Expired(r.state.Wall):
		r.omitted++
	case r.m.Type.OneValue():
		r.add(event.Mutation{Op: event.OpSet})
	default:
		r.inside, r.begun, r.count, r.content = true, false, 0, 0
		r.prefix = appendElementsKey(r.prefix[:0], famElement, r.key(), r.m.Generation)
	}
	return true, nil
}

// advance moves the iterator to the next unread key.
func (r *RowReader) advance() (more bool) {
	switch {
	case r.picked && r.tombstones == nil:
		return r.pick()
	case !r.started:
		r.started = true
		return r.meta.First()
	case r.keyRead && r.meta.Valid():
		r.keyRead = false
		return r.meta.Next()
	}
	return r.meta.Valid()
}

// pick moves the iterator to the next of the wanted keys that exists.
func (r *RowReader) pick() (found bool) {
	for ; r.taken < len(r.only) && !found; r.taken++ {
		r.snap.preloadSeeks(r.taken, r.only)
		key := r.only[r.taken]
		found = r.meta.SeekGE(appendMetaKey(nil, key)) && bytes.Equal(r.key(), key)
		if r.meta.Err() != nil {
			return false
		}
	}
	return found
}

// add completes a mutation with the current key and its meta row, and appends it to the rows. The
// caller has filled in the elements.
func (r *RowReader) add(m event.Mutation) { r.addHead(m, r.key(), &r.m) }

func (r *RowReader) addHead(m event.Mutation, key []byte, of *event.Meta) {
	m.Type, m.Key, m.Value = of.Type, r.hold(key), r.hold(of.Value)
	m.Version, m.Floor, m.ExpireAt, m.ExpiryVersion = of.Version, of.Floor, of.ExpireAt, of.ExpiryVersion
	r.rows = append(r.rows, m)
	r.size += rowBytes + len(m.Key) + len(m.Value)
}

// hold copies p into memory that stays valid until the next call of Next. Earlier copies stay in
// their block when hold begins a new one.
func (r *RowReader) hold(p []byte) []byte {
	if len(p) == 0 {
		return nil
	}
	if len(p) > cap(r.arena)-len(r.arena) {
		r.arena = make([]byte, 0, max(rowsBytes, len(p)))
	}
	at := len(r.arena)
	r.arena = append(r.arena, p...)
	return r.arena[at:len(r.arena):len(r.arena)]
}

// collection adds one mutation of the current collection, with its next elements.
func (r *RowReader) collection() error {
	if r.m.Type == event.TypeNone || r.m.Generation == 0 {
		return corruptf("meta row: type %s, generation %d", r.m.Type, r.m.Generation)
	}
	if err := r.seek(); err != nil {
		return err
	}
	first := len(r.parts)
	if err := r.readElements(); err != nil {
		return err
	}
	r.inside = r.elements.Valid() && hasPrefix(r.elements.Key(), r.prefix)
	if err := r.elements.Err(); err != nil {
		return iterateError(r.prefix, err)
	}
	r.count += uint64(len(r.parts) - first)
	m := event.Mutation{Op: r.m.Type.WriteOp(), Whole: !r.begun, KeyVersion: r.m.Version, Generation: r.m.Generation, Count: r.count}
	if r.begun {
		m.Prev = r.m.Version
	}
	switch {
	case r.inside && r.tooLarge():
		m.Count, r.inside = r.m.Count, false
	case r.m.Type == event.TypeBitmap:
		m.Count = r.m.Count
		r.emptyBitmap(first)
	case !r.inside && r.count != r.m.Count:
		return corruptf("meta row: it counts %d elements, there are %d", r.m.Count, r.count)
	}
	m.Elements = r.parts[first:len(r.parts):len(r.parts)]
	r.begun = true
	r.add(m)
	return nil
}

// seek moves the element iterator to the current collection. Keys and element rows have the same
// order, so the iterator is often there already.
func (r *RowReader) seek() error {
	if r.elements == nil {
		it, err := r.reader.NewIterator([]byte{famElement}, []byte{famElement + 1})
		if err != nil {
			return iterateError(r.prefix, err)
		}
		r.elements = it
	}
	if !r.elements.Valid() || !hasPrefix(r.elements.Key(), r.prefix) {
		r.elements.SeekGE(r.prefix)
	}
	return nil
}

// readElements reads elements until one mutation is full.
func (r *RowReader) readElements() error {
	var e element
	it := r.elements
	for size := 0; size < r.limit && it.Valid() && hasPrefix(it.Key(), r.prefix); it.Next() {
		if size > 0 && r.tooLarge() {
			break
		}
		if err := decodeElement(&e, it.Value()); err != nil {
			return fmt.Errorf("element % x: %w", clip(it.Key()[len(r.prefix):]), err)
		}
		if e.kind != r.m.Type {
			return corruptf("element % x is of type %s, the key of type %s", clip(it.Key()[len(r.prefix):]), e.kind, r.m.Type)
		}
		part := event.Element{Sub: r.hold(it.Key()[len(r.prefix):])}
		if !r.m.Type.Undivided() {
			part.Prev, part.Exists = e.version, true
		}
		if r.m.Type != event.TypeZSet {
			part.Value, part.Score = r.hold(e.payload), float64(e.expireAt)
			part.Was = part.Score
		} else if len(e.payload) != 8 {
			return corruptf("member's row: score of %d bytes, want 8", len(e.payload))
		} else {
			part.Score = readScore(e.payload)
			part.Was = part.Score
		}
		r.parts = append(r.parts, part)
		size += partBytes + len(part.Sub) + len(part.Value)
		r.size += partBytes + len(part.Sub) + len(part.Value)
		r.content += uint64(len(part.Sub) + len(part.Value))
	}
	return nil
}

// emptyBitmap adds an empty last segment for a bitmap that has no segment rows, because a mutation
// needs an element.
func (r *RowReader) emptyBitmap(first int) {
	if len(r.parts) == first {
		last := max(r.m.Count, 1) - 1
		r.parts = append(r.parts, event.Element{Sub: r.hold(binary.BigEndian.AppendUint32(nil, uint32(last/event.SegmentBytes)))})
	}
}
