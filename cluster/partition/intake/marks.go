package intake

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/store"
	"github.com/zankv/zankv/conflict"
)

// markedBytes is roughly the most that one call of MarkedRows.Next adds in rows for absent keys.
// absentRowBytes is the size of such a row without its key.
const markedBytes, absentRowBytes = 256 << 10, 128

// MarkedRows reads a snapshot's rows for another cluster's full sync, and marks those of diverged
// keys (conflict.Diverged.Mark). A diverged key without rows gets a removal without versions. It
// keeps the names of all diverged keys in memory. Only one goroutine may use it.
type MarkedRows struct {
	snap  *store.Snapshot
	rows  *store.RowReader
	after string

	marks   map[string]string // by key; nil before the first Next
	due     []string          // the marked keys that had no row yet, in order
	pending []event.Mutation  // read, and not returned yet
	ended   bool
}

// NewMarkedRows wraps the result of snap.FullRows(afterKey). The caller still closes both.
func NewMarkedRows(snap *store.Snapshot, rows *store.RowReader, afterKey []byte) *MarkedRows {
	return &MarkedRows{snap: snap, rows: rows, after: string(afterKey)}
}

// Next is store.RowReader.Next.
func (r *MarkedRows) Next() (rows []event.Mutation, err error) {
	if r.marks == nil {
		if err := r.readMarks(); err != nil {
			return nil, fmt.Errorf("conflict log: %w", err)
		}
	}
	if len(r.marks) == 0 {
		return r.rows.Next()
	}
	if len(r.pending) == 0 && !r.ended {
		r.pending, err = r.rows.Next()
		if r.ended = errors.Is(err, io.EOF); err != nil && !r.ended {
			return nil, err
		}
	}
	if r.ended && len(r.due) == 0 {
		return nil, io.EOF
	}
	return r.merge(), nil
}

// merge returns pending rows, with those of absent keys between them.
func (r *MarkedRows) merge() (rows []event.Mutation) {
	for added := 0; added < markedBytes; {
		var row event.Mutation
		switch {
		case len(r.due) > 0 && (r.ended || len(r.pending) > 0 && r.due[0] < string(r.pending[0].Key)):
			row = event.Mutation{Op: event.OpDel, Key: []byte(r.due[0])}
			added += absentRowBytes + len(row.Key)
		case len(r.pending) > 0:
			row, r.pending = r.pending[0], r.pending[1:]
		default:
			return rows
		}
		if len(r.due) > 0 && r.due[0] == string(row.Key) {
			r.due = r.due[1:]
		}
		row.Command = r.marks[string(row.Key)]
		rows = append(rows, row)
	}
	return rows
}

func (r *MarkedRows) readMarks() error {
	marks := map[string]string{}
	var broken error
	err := r.snap.Own(event.OwnConflict, func(id, value []byte) bool {
		if len(id) == 0 || id[0] != rowDiverged {
			return true
		}
		var d *conflict.Diverged
		if d, broken = conflict.DecodeDiverged(value); broken != nil {
			return false
		}
		key := string(d.Key)
		if mark := d.Mark(marks[key]); mark != "" && (r.after == "" || key > r.after) {
			marks[key] = mark
		}
		return true
	})
	if err = cmp.Or(err, broken); err == nil {
		r.marks, r.due = marks, slices.Sorted(maps.Keys(marks))
	}
	return err
}
