package intake

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/store"
	"github.com/zankv/zankv/conflict"
)

// Limits of one step.
const (
	purgeRows    = 4096    // rows that one event removes
	listedRows   = 8192    // rows that are read for one page of a list
	listedBytes  = 1 << 20 // size of one page of a list
	trimInterval = time.Minute
)

// conflictLogRowKey makes removals from the conflict log exclusive: only one is in flight at any
// time.
const conflictLogRowKey = "c"

// ConflictRow is a row of the conflict log. conflict.Row decodes it.
type ConflictRow struct{ ID, Value []byte }

// Conflicts reads a page of the conflict log from this replica's applied state, in the order of the
// rows' ids. It returns at most limit rows (0: as many as fit into a page) that follow the id after
// and that pass accepts (nil: all). next is where the next page begins, or nil at the end. A row
// that this program can't decode is an error.
//
// Any goroutine may call it, on any replica. pass is called under a lock and must not wait.
func (r *Receiver) Conflicts(after []byte, limit int, pass func(*conflict.Record, *conflict.Diverged) bool) (rows []ConflictRow, next []byte, err error) {
	err = r.core.Read(func(s *store.Store) error {
		var err error
		if rows, next, err = conflictPage(s, after, limit, pass); err != nil {
			return fmt.Errorf("partition %s: conflict log: %w", r.opts.Name, err)
		}
		return nil
	})
	if err != nil {
		return nil, nil, err
	}
	return rows, next, nil
}

func conflictPage(s *store.Store, after []byte, limit int, pass func(*conflict.Record, *conflict.Diverged) bool) (rows []ConflictRow, next []byte, err error) {
	if len(after) == 0 {
		after = []byte{rowCounts}
	}
	looked, size := 0, 0
	var broken error
	err = s.OwnAfter(event.OwnConflict, after, func(id, value []byte) bool {
		rec, d, rerr := conflict.Row(id, value)
		if rerr != nil {
			broken = fmt.Errorf("row % x: %w", id, rerr)
			return false
		}
		if pass == nil || pass(rec, d) {
			row := ConflictRow{bytes.Clone(id), bytes.Clone(value)}
			rows, size = append(rows, row), size+len(id)+len(value)
		}
		if looked++; looked >= listedRows || size >= listedBytes || limit > 0 && len(rows) >= limit {
			next = bytes.Clone(id)
		}
		return next == nil
	})
	return rows, next, cmp.Or(err, broken)
}

// PurgeConflicts removes rows of the conflict log by their ids, and returns how many existed.
// Errors are Replay's. More than 4096 ids are ErrMalformed.
func (r *Receiver) PurgeConflicts(ctx context.Context, ids [][]byte) (removed int, err error) {
	if len(ids) > purgeRows {
		return 0, fmt.Errorf("partition %s: conflict log: %w: %d rows are to be removed at once, want at most %d", r.opts.Name, ErrMalformed, len(ids), purgeRows)
	}
	for _, id := range ids {
		if len(id) == 0 || id[0] != rowRecord && id[0] != rowDiverged {
			return 0, fmt.Errorf("partition %s: conflict log: %w: row % x", r.opts.Name, ErrMalformed, clipKey(id))
		}
	}
	ids = cloneAll(ids)
	err = r.core.Run(ctx, r.task(Writes, conflictLogRowKey, func() (Ending, error) {
		b := r.core.Open()
		before := len(b.Event.Own)
		removed = 0
		for _, id := range ids {
			gone, err := r.removeRow(b, id)
			if err != nil {
				b.cut(before)
				return 0, err
			}
			removed += gone
		}
		if removed == 0 {
			return Unchanged, nil
		}
		r.holdConflicts(b)
		return Written, nil
	}))
	if err != nil {
		return 0, fmt.Errorf("partition %s: conflict log: %w", r.opts.Name, err)
	}
	return removed, nil
}

func cloneAll(ids [][]byte) [][]byte {
	own := make([][]byte, len(ids))
	for i, id := range ids {
		own[i] = bytes.Clone(id)
	}
	return own
}

// removeRow adds the removal of a row to the open batch, and returns the number of rows removed.
func (r *Receiver) removeRow(b *Batch, id []byte) (int, error) {
	row, err := r.conflictRow(id)
	if err != nil || row == nil {
		return 0, err
	}
	var healed []byte
	if id[0] == rowDiverged {
		// even an undecodable row can be removed
		if _, d, err := conflict.Row(id, row); err == nil {
			healed = bytes.Clone(d.Key)
		}
	}
	r.putRow(b, id, nil, len(id)+len(row), healed)
	return 1, nil
}

// holdConflicts makes other removals wait until this batch is settled.
func (r *Receiver) holdConflicts(b *Batch) {
	r.hold(b, move{rowKey: conflictLogRowKey, own: len(b.Event.Own) - 1})
}

// trimConflicts removes the oldest records while the log exceeds its size limit or has records
// beyond its age limit. The records of diverged keys stay until the keys are healed or the records
// purged.
func (r *Receiver) trimConflicts(now time.Time) error {
	over := int64(r.conflicts.counts.bytes()) - r.opts.Replication.ConflictBytes
	if r.conflicts.counts.records == 0 || over <= 0 && now.Sub(r.conflicts.trimmed) < trimInterval {
		return nil
	}
	if r.moving[conflictLogRowKey] != nil {
		return nil
	}
	oldest := now.Add(-r.opts.Replication.ConflictAge).UnixNano()
	var ids [][]byte
	err := r.core.Store().OwnAfter(event.OwnConflict, []byte{rowRecord}, func(id, value []byte) bool {
		if id[0] != rowRecord || len(id) < 9 || over <= 0 && int64(binary.BigEndian.Uint64(id[1:])) >= oldest {
			return false
		}
		over -= int64(len(id) + len(value))
		ids = append(ids, bytes.Clone(id))
		return len(ids) < purgeRows
	})
	if err != nil {
		return fmt.Errorf("partition %s: conflict log: %w", r.opts.Name, err)
	}
	if len(ids) < purgeRows {
		r.conflicts.trimmed = now
	}
	return r.trim(ids)
}

func (r *Receiver) trim(ids [][]byte) error {
	if len(ids) == 0 {
		return nil
	}
	b := r.core.Open()
	for _, id := range ids {
		if _, err := r.removeRow(b, id); err != nil {
			return err
		}
	}
	r.holdConflicts(b)
	return nil
}
