package feed

import (
	"cmp"

	"github.com/zankv/zankv/cdc/event"
)

const (
	// A log within both bounds is read in a fraction of a second, and is one stretch.
	shortBytes, shortSpreadBytes = 16 << 20, 64 << 20
	// mostStretchMarks bounds a stretch, and so the work before its first event.
	mostStretchMarks = 256
)

// Before begins so many chain marks before the event at a position, or before the log's end if the position is zero.
// It is for a search from new to old. Marks are at most 256 events apart, and about 1 MiB.
//
// The replica may begin elsewhere before the position, which Reader.Extent shows. The caller stops reading at the
// position: later events may or may not come.
func Before(p event.Position, marks uint32) From {
	return From{kind: fromStretch, position: p, marks: max(marks, 1)}
}

// Extent describes the log of the replica at which a Reader began.
type Extent struct {
	// These are indexes of events: the one before the log, the one before the Reader's first, and the log's last.
	Oldest, Start, Last uint64
	// Bytes is the log's size. A server of an earlier release leaves it and Last at 0.
	Bytes uint64
}

// Extent is valid after Connect or Next has succeeded.
func (r *Reader) Extent() Extent { return r.extent }

// stretchEnd returns the index of the last entry to send before the stream follows the log or ends.
func (s *subscription) stretchEnd(st *State) uint64 {
	return min(cmp.Or(s.req.StretchEnd, st.Applied.Index), st.Applied.Index)
}

// startStretch returns a cursor before the stretch that the request asks for, or before the whole log.
func (s *subscription) startStretch(st State) (*logScanner, error) {
	if s.req.StretchMarks == 0 || st.Bytes <= shortBytes && st.SpreadBytes <= shortSpreadBytes {
		return s.scanFrom(st, st.Oldest), nil
	}
	from := Mark{Index: s.stretchEnd(&st)}
	for range min(s.req.StretchMarks, mostStretchMarks) {
		earlier, ok, err := s.src.Mark(max(from.Index, 1) - 1)
		if err != nil {
			return nil, err
		}
		if !ok || earlier.Index <= st.Oldest.Index {
			return s.scanFrom(st, st.Oldest), nil
		}
		from = earlier
	}
	return s.scanFrom(st, from), nil
}
