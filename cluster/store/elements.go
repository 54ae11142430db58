package store

import (
	"fmt"
	"math"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/engine/preload"
)

// Element is one element of a collection, as a read returns it.
type Element struct {
	// Version is the element's own version. For an absent element it is the tombstone's version, if
	// that is known.
	Version event.Version
	// Value is a field's value, a list's item, or a bitmap segment's bytes without trailing zeros.
	// It is borrowed.
	Value []byte
	// Score is the score of a sorted set's member, or when a hash's field expires: ms since 1970, 0 for never.
	Score float64
}

// Range is a range of keys, or of elements by subkey: From ≤ name < To. A nil bound is open.
type Range struct {
	From, To []byte
	Reverse  bool // from the end
	// Skip is the number of elements to pass over first. That is faster than visiting them.
	Skip int64
}

// ScoreKey is a point in the order of a sorted set: by score, then by member.
type ScoreKey struct {
	Score  float64
	Member []byte
}

// ScoreRange is a range of a sorted set's members in the order of (score, member): From ≤ (score,
// member) < To. A nil bound is open.
type ScoreRange struct {
	From, To *ScoreKey
	Reverse  bool
	Skip     int64
}

// Element reads one element of the collection whose meta row is m, as command's View does. It
// overwrites buf from its start and returns it, grown if necessary; the value points into it. Any
// goroutine may call it.
//
// The key may have been removed or replaced since m was read. Then the element belongs to the
// generation of m, or it is absent because its rows were cleaned up. A caller that must tell this
// from a field that never existed reads the meta row again.
func (s *Store) Element(buf, key []byte, m *event.Meta, sub []byte) (e Element, buf2 []byte, ok bool, err error) {
	return readElement(cached{s: s, below: s.engine}, buf, key, m, sub)
}

// Element is Store.Element on the snapshot.
func (n *Snapshot) Element(buf, key []byte, m *event.Meta, sub []byte) (e Element, buf2 []byte, ok bool, err error) {
	return readElement(n.reader, buf, key, m, sub)
}

func readElement(r engine.Reader, buf, key []byte, m *event.Meta, sub []byte) (e Element, buf2 []byte, ok bool, err error) {
	if m.Generation == 0 {
		return e, buf, false, nil
	}
	buf = appendElementKey(buf[:0], key, m.Generation, sub)
	n := len(buf)
	buf, ok, err = r.Get(buf, buf[:n])
	if err != nil || !ok {
		return e, buf, false, readError(key, err)
	}
	if err := viewElement(&e, m.Type, buf[n:]); err != nil {
		return e, buf, false, fmt.Errorf("element of %q: %w", clip(key), err)
	}
	return e, buf, true, nil
}

func readError(key []byte, err error) error {
	if err == nil || preload.IsMiss(err) {
		return err
	}
	return fmt.Errorf("store: read element of %q: %w", clip(key), err)
}

// viewElement decodes an element row of a collection of type t.
func viewElement(out *Element, t event.Type, row []byte) error {
	var e element
	if err := decodeElement(&e, row); err != nil {
		return err
	}
	*out = Element{Version: e.version}
	if t != event.TypeZSet {
		out.Value, out.Score = e.payload, float64(e.expireAt)
		return nil
	}
	if len(e.payload) != 8 {
		return corruptf("member's row: score of %d bytes, want 8", len(e.payload))
	}
	out.Score = readScore(e.payload)
	return nil
}

// Elements visits a range of a collection's elements, as command's View does.
func (n *Snapshot) Elements(key []byte, m *event.Meta, in Range, visit func(sub []byte, e *Element) bool) error {
	if m.Generation == 0 {
		return nil
	}
	prefix := appendElementsKey(nil, famElement, key, m.Generation)
	lower := append(prefix[:len(prefix):len(prefix)], in.From...)
	upper := prefixEnd(nil, prefix)
	if in.To != nil {
		upper = append(prefix[:len(prefix):len(prefix)], in.To...)
	}
	if rows := n.churned(prefix, m.Count); rows != nil {
		return visitRanks(rows, prefix, lower, upper, in.Reverse, in.Skip, func(sub []byte) (bool, error) {
			return n.visitElement(key, m, sub, visit)
		})
	}
	var e Element
	each := func(sub, row []byte) (bool, error) {
		if err := viewElement(&e, m.Type, row); err != nil {
			return false, fmt.Errorf("element of %q: %w", clip(key), err)
		}
		return visit(sub, &e), nil
	}
	whole := len(in.From) == 0 && in.To == nil && !in.Reverse && in.Skip <= 0
	if whole && n.epoch != 0 && mayBeRecord(m.Type) && m.Count <= recordElements {
		if done, err := n.visitRecord(prefix, each); done || err != nil {
			return err
		}
	}
	return n.walk(lower, upper, in.Reverse, in.Skip, func(row, value []byte) (bool, error) {
		return each(row[len(prefix):], value)
	})
}

// Scores visits a range of a sorted set's members by score, as command's View does.
func (n *Snapshot) Scores(key []byte, m *event.Meta, in ScoreRange, visit func(score float64, member []byte) bool) error {
	if m.Generation == 0 {
		return nil
	}
	prefix, lower, upper := scoreBounds(key, m, &in)
	each := func(row []byte) (bool, error) {
		if len(row) < 8 {
			return false, corruptf("score row of %q: % x", clip(key), row)
		}
		return visit(readScore(row), row[8:]), nil
	}
	if rows := n.ranked(prefix); rows != nil {
		return visitRanks(rows, prefix, lower, upper, in.Reverse, in.Skip, each)
	}
	return n.walk(lower, upper, in.Reverse, in.Skip, func(row, _ []byte) (bool, error) {
		return each(row[len(prefix):])
	})
}

func scoreBounds(key []byte, m *event.Meta, in *ScoreRange) (prefix, lower, upper []byte) {
	prefix = appendElementsKey(nil, famScore, key, m.Generation)
	lower, upper = prefix, prefixEnd(nil, prefix)
	if in.From != nil {
		lower = appendScoreKey(nil, key, m.Generation, in.From.Score, in.From.Member)
	}
	if in.To != nil {
		upper = appendScoreKey(nil, key, m.Generation, in.To.Score, in.To.Member)
	}
	return prefix, lower, upper
}

// CountScores counts a range of a sorted set's members, as command's View does. Without a ranking its
// time is proportional to the number of members counted.
func (n *Snapshot) CountScores(key []byte, m *event.Meta, in ScoreRange) (count int64, err error) {
	if m.Generation == 0 {
		return 0, nil
	}
	prefix, lower, upper := scoreBounds(key, m, &in)
	if rows := n.ranked(prefix); rows != nil {
		from, to := rankRange(rows, prefix, lower, upper, in.Reverse, in.Skip)
		return int64(max(to-from, 0)), nil
	}
	it, err := n.reader.NewIterator(lower, upper)
	if err != nil {
		return 0, iterateError(lower, err)
	}
	defer it.Close()
	if it.First() {
		count = it.Skip(math.MaxInt64, nil)
	}
	return max(count-max(in.Skip, 0), 0), iterateError(lower, it.Err())
}

// walk visits the rows in [lower, upper) from either end, after passing over the first skip rows.
func walk(r engine.Reader, lower, upper []byte, reverse bool, skip int64, visit func(key, value []byte) (bool, error)) error {
	it, err := r.NewIterator(lower, upper)
	if err != nil {
		return iterateError(lower, err)
	}
	defer it.Close()
	first, next, ahead := it.First, it.Next, skip
	if reverse {
		first, next, ahead = it.Last, it.Prev, -skip
	}
	ok := first()
	if ok && skip > 0 {
		it.Skip(ahead, nil)
		ok = it.Valid()
	}
	for ; ok; ok = next() {
		more, err := visit(it.Key(), it.Value())
		if err != nil || !more {
			return err
		}
	}
	return iterateError(lower, it.Err())
}

func iterateError(lower []byte, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("store: iterate from % x: %w", lower[:min(len(lower), 32)], err)
}

// ElementTombstone reads the version of a deleted element. It is zero if the element has no
// tombstone, or one at or below the watermark. Any goroutine may call it.
func (s *Store) ElementTombstone(buf, key, sub []byte) (v event.Version, buf2 []byte, err error) {
	v, buf, err = readElementTombstone(s.engine, buf, key, sub)
	if v.Time <= s.Watermark() {
		v = event.Version{}
	}
	return v, buf, err
}

// ElementTombstone is Store.ElementTombstone on the snapshot.
func (n *Snapshot) ElementTombstone(buf, key, sub []byte) (v event.Version, buf2 []byte, err error) {
	v, buf, err = readElementTombstone(n.reader, buf, key, sub)
	if err != nil || v.IsZero() {
		return v, buf, err
	}
	watermark, err := n.Watermark()
	if v.Time <= watermark {
		v = event.Version{}
	}
	return v, buf, err
}

func readElementTombstone(r engine.Reader, buf, key, sub []byte) (v event.Version, buf2 []byte, err error) {
	buf = appendElementTombstoneKey(buf[:0], key, sub)
	n := len(buf)
	buf, ok, err := r.Get(buf, buf[:n])
	if err != nil || !ok {
		return v, buf, readError(key, err)
	}
	var e element
	if err := decodeElement(&e, buf[n:]); err != nil {
		return v, buf, fmt.Errorf("element tombstone of %q: %w", clip(key), err)
	}
	return e.version, buf, nil
}
