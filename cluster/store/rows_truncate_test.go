package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"testing"

	"github.com/zankv/zankv/cdc/event"
)

// A collection whose JSON fits into the limit is read whole. Of one that is far above it, a single
// element is read, and the row says that there are more.
func TestRowsTruncate(t *testing.T) {
	const n = 1000
	w, s := newWorld(), openStore(t, memEngine(t), nil)
	a := s.NewApply()
	ops := []event.Op{event.OpHSet, event.OpSAdd, event.OpZAdd, event.OpRPush, event.OpBits, event.OpXSet}
	for _, op := range ops {
		w.begin()
		m, all := w.change(op, op.String(), true)
		for j := range n {
			e := event.Element{Sub: fmt.Appendf(nil, "%03d", j), Value: []byte("some text of the element")}
			switch op {
			case event.OpZAdd, event.OpSAdd:
				e.Value = nil
			case event.OpXSet:
				e.Sub = event.StreamID{Ms: 1e12, Seq: uint64(j)}.AppendSub(nil)
				e.Value = event.AppendRowString(event.AppendRowString(nil, []byte("f")), e.Value)
			case event.OpBits:
				e.Sub = binary.BigEndian.AppendUint32(nil, uint32(j))
			}
			w.element(&m, all, e)
		}
		m.Count = n * event.SegmentBytes
		w.finish(m, all, len(all))
		gather(t, a, w.end())
		must(t, a.Commit())
	}
	read := func(key []byte, most int) (elements int, count uint64) {
		snap := s.Snapshot()
		defer snap.Close()
		r, err := snap.Rows(nil)
		must(t, err)
		defer r.Close()
		r.Truncate(uint64(most))
		for {
			rows, err := r.Next()
			if errors.Is(err, io.EOF) {
				return elements, count
			}
			must(t, err)
			for _, m := range rows {
				if string(m.Key) == string(key) {
					elements, count = elements+len(m.Elements), m.Count
				}
			}
		}
	}
	var fold event.Fold
	fold.Event(&event.Event{Mutations: readRows(t, s, "", rowsBytes)})
	for _, op := range ops {
		key := []byte(op.String())
		json, _ := fold.AppendState(nil, key, false)
		most := len(json)
		if op == event.OpRPush {
			most += 8 * n // the items' keys
		}
		if elements, _ := read(key, most); elements != n {
			t.Errorf("%s: %d elements within the limit, want %d", op, elements, n)
		}
		if elements, count := read(key, 20); elements != 1 || count < n {
			t.Errorf("%s: %d elements of %d above the limit, want 1 of %d", op, elements, count, n)
		}
	}
}
