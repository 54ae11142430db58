package store

import (
	"bytes"
	"fmt"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/engine/preload"
	"github.com/zankv/zankv/cluster/store/index"
)

// buildBytes bounds the rows that one call of BuildIndexes reads and writes.
const buildBytes = 1 << 20

// BuildDue reports whether an index isn't built yet. Only the goroutine that applies may call it.
func (s *Store) BuildDue() bool { return s.unbuilt() != nil }

// unbuilt returns the index whose turn it is, or nil. They take turns, so that a small one doesn't wait
// for a large one.
func (s *Store) unbuilt() *secondary {
	all := s.indexes.Load().all
	for i := range all {
		if x := all[(s.buildTurn+i)%len(all)]; !x.progress.built {
			s.buildTurn = (s.buildTurn + i) % len(all)
			return x
		}
	}
	return nil
}

// BuildIndexes writes the entries of at most limit further keys of an index that isn't built. Entries
// and progress are one engine write, so a build continues after a crash, and in a copy of the store.
// From then on, commits keep the entries of those keys up to date. Only the goroutine that applies may
// call it, between commits.
func (s *Store) BuildIndexes(limit int) error {
	x := s.unbuilt()
	if x == nil {
		return nil
	}
	snap := s.trialSweep(s.engine.Engine)
	defer snap.Close()
	b := &builder{index: x, rows: snap, left: limit}
	progress, err := b.run()
	if err == nil {
		x.putProgress(&b.batch, progress)
		err = s.write(&b.batch)
	}
	if err != nil {
		return fmt.Errorf("store: build index %q of %s: %w", x.Name, s.id, err)
	}
	x.progress = progress
	s.buildTurn++
	return nil
}

// builder is one call of BuildIndexes.
type builder struct {
	index  *secondary
	rows   engine.Reader
	fields engine.Iterator // over the element rows
	moved  bool            // fields has a position
	batch  engine.Batch
	update indexUpdate
	buf    []byte
	// left counts keys down, and read counts bytes up.
	left, read int
	hashes     int // that are done
}

func (b *builder) run() (progress buildProgress, err error) {
	for _, keys := range b.index.KeySpans() {
		next, err := b.span(keys.Intersect(index.Span{From: b.index.progress.next}))
		if err != nil || next != nil {
			return buildProgress{next: next}, err
		}
	}
	return buildProgress{built: true}, nil
}

// span writes the entries of keys. It returns the key at which it had to stop, or nil.
func (b *builder) span(keys index.Span) (next []byte, err error) {
	if keys.To != nil && bytes.Compare(keys.From, keys.To) >= 0 {
		return nil, nil
	}
	lower, upper := keyRange([]byte{famElement}, keys.From, keys.To)
	if b.fields, err = b.rows.NewIterator(lower, upper); err != nil {
		return nil, err
	}
	defer b.fields.Close()
	b.moved = false
	put := func(entry []byte) { b.batch.Put(entry, nil) }
	var m event.Meta
	lower, upper = keyRange([]byte{famMeta}, keys.From, keys.To)
	err = scan(b.rows, lower, upper, func(rowKey, row []byte) (bool, error) {
		if b.read += b.update.maker.takeWork(); b.left <= 0 || b.read > buildBytes {
			next = append([]byte{}, rowKey[1:]...)
			return false, nil
		}
		b.left, b.read = b.left-1, b.read+len(row)
		if b.index.JSON {
			return true, b.update.ofRow(b.index, rowKey, row, put)
		}
		if err := decodeMeta(&m, row); err != nil || m.Type != event.TypeHash {
			return true, err
		}
		err := b.hash(rowKey[1:], &m, put)
		if preload.IsMiss(err) && b.hashes > 0 { // large hashes would miss too often for one slice
			next = append([]byte{}, rowKey[1:]...)
			return false, nil
		}
		b.hashes++
		return true, err
	})
	return next, err
}

func (b *builder) hash(key []byte, m *event.Meta, put func([]byte)) error {
	for _, name := range b.index.names {
		b.buf = append(appendElementsKey(b.buf[:0], famElement, key, m.Generation), name...)
		if !b.advance(b.buf) {
			continue
		}
		b.read += len(b.fields.Value())
		if err := b.update.ofRow(b.index, b.buf, b.fields.Value(), put); err != nil {
			return err
		}
	}
	return b.fields.Err()
}

// stepsPerSeek is how many steps of an iterator cost as much as a seek.
const stepsPerSeek = 8

// advance moves forward to a row, and reports whether it exists.
func (b *builder) advance(rowKey []byte) bool {
	it := b.fields
	if b.moved && it.Valid() {
		it.Skip(stepsPerSeek, rowKey)
	}
	if !b.moved || it.Valid() && bytes.Compare(it.Key(), rowKey) < 0 {
		b.moved = true
		it.SeekGE(rowKey)
	}
	return it.Valid() && bytes.Equal(it.Key(), rowKey)
}
