package store

import (
	"bytes"
	"cmp"
	"encoding/binary"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/event/library"
	"github.com/zankv/zankv/cluster/store/index"
)

// IndexStatus describes a secondary index. It counts about rows keys and as many entries, and estimates
// the rest. rows may also be index.SizesOnly or index.StateOnly. Keys that have expired by now, in ms since
// 1970, don't count.
func (n *Snapshot) IndexStatus(name string, rows, now int64) (st index.Status, err error) {
	st.Name = name
	if st.Time, st.Code, err = n.definition(name); err != nil || len(st.Code) == 0 {
		return st, err
	}
	x := n.of.indexes.Load().named(name)
	if x == nil || !bytes.Equal(x.code, st.Code) { // it has changed since the snapshot
		return st, nil
	}
	progress, err := x.readProgress(n.reader)
	if st.Built = progress.built; st.Built {
		st.Progress = 1
	}
	if rows == index.StateOnly {
		return st, err
	}
	c := &indexCensus{snap: n, err: err}
	if !st.Built {
		st.Progress = c.progress(x, progress)
	}
	st.Bytes = c.size(x.rows().Lower, x.rows().Upper)
	if rows == index.SizesOnly {
		return st, c.err
	}
	c.left = rows
	var m event.Meta
	for _, keys := range x.KeySpans() {
		lower, upper := keyRange([]byte{famMeta}, keys.From, keys.To)
		st.Keys += c.count(index.Span{From: lower, To: upper}, func(row []byte) bool {
			c.err = cmp.Or(c.err, decodeMeta(&m, row))
			return m.Type == x.keyType() && !m.Expired(now)
		})
	}
	st.Keys = min(st.Keys, n.of.State().Keys)
	c.left = rows
	for field := range x.Fields {
		st.Invalid += c.count(x.kindRange(field, entryInvalid), nil)
	}
	for field := range x.Fields {
		valid := index.Span{From: x.kindRange(field, entryMany).From, To: x.kindRange(field, entryTerm).To}
		st.Entries += c.count(valid, nil)
	}
	st.Estimated = c.estimated
	return st, c.err
}

// definition reads the version of an index's definition.
func (n *Snapshot) definition(name string) (time int64, code []byte, err error) {
	id := []byte(library.ForIndex(name))
	stamp, ok, err := n.reader.Get(nil, appendOwnKey(nil, event.OwnLibraryVersion, id))
	switch {
	case err != nil || !ok:
		return 0, nil, err
	case len(stamp) != libraryVersionRow:
		return 0, nil, corruptf("version of index %q: %x", name, clip(stamp))
	}
	code, _, err = n.reader.Get(nil, appendOwnKey(nil, event.OwnIndex, id))
	return int64(binary.LittleEndian.Uint64(stamp)), code, err
}

// indexCensus is the state of one call of IndexStatus.
type indexCensus struct {
	snap      *Snapshot
	left      int64 // rows to count
	estimated bool
	err       error // the first one
}

func (c *indexCensus) size(lower, upper []byte) int64 {
	if bytes.Compare(lower, upper) >= 0 {
		return 0
	}
	n, err := c.snap.of.engine.Size(lower, upper)
	c.err = cmp.Or(c.err, err)
	return int64(n)
}

// progress estimates the share of the keys that have entries.
func (c *indexCensus) progress(x *secondary, p buildProgress) float64 {
	var done, all int64
	for _, keys := range x.KeySpans() {
		lower, upper := keyRange([]byte{famMeta}, keys.From, keys.To)
		all += c.size(lower, upper)
		done += c.size(lower, index.Span{To: upper}.Intersect(index.Span{To: appendMetaKey(nil, p.next)}).To)
	}
	return min(float64(done)/float64(max(all, 1)), 0.99)
}

// In any range, count reads leastSample rows or sampleBytes, to estimate the others.
const (
	leastSample = 100
	sampleBytes = 256 << 10
)

// count counts the rows of a range for whose value counts holds, or all if it is nil. It estimates those
// beyond c.left from the engine's sizes.
func (c *indexCensus) count(rows index.Span, counts func(row []byte) bool) (n int64) {
	var read, readBytes int64
	err := scan(c.snap.reader, rows.From, rows.To, func(key, row []byte) (bool, error) {
		if c.left <= 0 && (read >= leastSample || readBytes >= sampleBytes) {
			sample := cmp.Or(c.size(rows.From, key), readBytes)
			n += int64(float64(n) * float64(c.size(key, rows.To)) / float64(sample))
			c.estimated = true
			return false, nil
		}
		read, readBytes = read+1, readBytes+int64(len(key)+len(row))
		if c.left -= 1 + int64(len(row))>>10; counts == nil || counts(row) {
			n++
		}
		return true, nil
	})
	c.err = cmp.Or(c.err, err)
	return n
}
