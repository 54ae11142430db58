package store

import (
	"bytes"

	"github.com/zankv/zankv/cdc/event"
)

// preloadEntries loads the candidates of the first entries in a range, and returns the number of those entries.
// That grows with the entries that the search has passed, because it may end after a few.
func (r *searcher) preloadEntries(p *plan, from, to []byte, passed int64) (entries int64) {
	const least = 16
	var keys [][]byte
	var e indexEntry
	r.fail(scan(r.snap.reader, from, to, func(row, _ []byte) (bool, error) {
		if e.decode(r.index, row) == nil && p.wants(r.index, &e) {
			keys = append(keys, bytes.Clone(e.key))
		}
		entries++
		return entries < min(least+2*passed, preloadKeys), nil
	}))
	r.preloadCandidates(0, keys)
	return entries
}

// preloadCandidates is PreloadAhead for the rows that the index covers.
func (r *searcher) preloadCandidates(i int, keys [][]byte) {
	if r.err != nil {
		return
	}
	r.snap.PreloadAhead(i, len(keys), func(rows *Snapshot, i int) {
		if m, ok := rows.TouchMeta(keys[i]); ok && m.Type == event.TypeHash {
			for _, name := range r.index.names {
				rows.TouchElement(keys[i], &m, []byte(name))
			}
		}
	})
}
