package rocks

import "strconv"

// A write to a large database costs most in compactions, which rewrite its row several times on each level.
// Larger memtables and a larger first level save one such level. Level 0 then isn't compressed either: its
// files are few, and soon rewritten. On a slow disk it is, because bytes are scarcer there than CPU time.
//
// Small databases gain nothing by that, and their puts get dearer. Nor do databases whose memtables the
// shared budget flushes early: each small flush would rewrite the large level.

const (
	// largeFrom is the size of the table files from which a database is large.
	largeFrom = 2 * usualLevel
	// largeFactor is how much larger its memtables and its first level are.
	largeFactor = 4
)

// tendLarge gives the large databases their options, if the budget has a memtable for each of them.
func (s *Shared) tendLarge(from uint64) {
	large := map[*Engine]bool{}
	s.each(func(e *Engine) {
		size := e.property("live-sst-files-size")
		if e.setFileBytes(fileBytes(size)); e.sizesItself && size >= from {
			large[e] = true
		}
	})
	fit := uint64(len(large))*largeFactor*usualMemtable <= s.options.MemtableBytes
	s.each(func(e *Engine) {
		// A full disk refuses the options' file; try again next time.
		want := fit && large[e]
		plain := want && !s.options.Disk.Slow()
		if (want != e.large || plain != e.plain) && e.setLarge(want, plain) == nil {
			e.large, e.plain = want, plain
		}
	})
}

func (e *Engine) setLarge(large, plain bool) error {
	factor, level0 := 1, "kLZ4Compression"
	if large {
		factor = largeFactor
	}
	if plain {
		level0 = "kNoCompression"
	}
	return e.db.SetOptions([]string{"write_buffer_size", "max_bytes_for_level_base", "compression_per_level"},
		[]string{strconv.Itoa(factor * usualMemtable), strconv.Itoa(factor * usualLevel), level0 + ":kLZ4Compression"})
}
