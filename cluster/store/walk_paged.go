package store

import (
	"bytes"

	"github.com/zankv/zankv/cluster/engine"
)

// A client's visit sends parts of its reply, and may wait minutes for a slow line. An open iterator would keep the
// memtables of its moment for that long. A few such readers fill the memtables' budget, which no flush frees then.
// So a long walk copies its rows page by page, and has no iterator while it visits them.

const (
	// walkInPlace is the size of the first rows, which aren't copied. Most walks end within them.
	walkInPlace = 64 << 10
	// walkPage is the size of a page. A longer row isn't copied either.
	walkPage = 128 << 10
)

// walk is the function walk on the snapshot's rows.
func (n *Snapshot) walk(lower, upper []byte, reverse bool, skip int64, visit rowVisitor) error {
	// On a slow disk an iterator reads ahead by what it has passed, and each page would begin that again.
	if !n.client || n.of.engine.Slow() {
		return walk(n.reader, lower, upper, reverse, skip, visit)
	}
	return walkPaged(n.reader, lower, upper, reverse, skip, visit)
}

type rowVisitor = func(key, value []byte) (more bool, err error)

// walkPaged is walk for a reader whose rows never change.
func walkPaged(r engine.Reader, lower, upper []byte, reverse bool, skip int64, visit rowVisitor) error {
	var page engine.Batch
	for inPlace := walkInPlace; ; skip = 0 {
		var next []byte // the first row after the page
		readErr := walk(r, lower, upper, reverse, skip, func(key, value []byte) (bool, error) {
			switch size := len(key) + len(value); {
			case page.Count() == 0 && (inPlace > 0 || size > walkPage):
				inPlace -= size
				return visit(key, value)
			case page.Count() > 0 && page.Len()+size > walkPage:
				next = bytes.Clone(key)
				return false, nil
			}
			page.Put(key, value)
			return true, nil
		})
		// The page comes before the error, because the visit may end before the row that can't be read.
		if more, err := visitPage(&page, visit); err != nil || !more {
			return err
		}
		if next == nil {
			return readErr
		}
		if page.Reset(); reverse {
			upper = append(next, 0)
		} else {
			lower = next
		}
	}
}

func visitPage(page *engine.Batch, visit rowVisitor) (more bool, err error) {
	more = true
	_ = page.Each(func(key, value []byte) { // it fails only for a batch with unknown changes
		if more && err == nil {
			more, err = visit(key, value)
		}
	}, nil, nil)
	return more, err
}
