package intake

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"hash/maphash"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/store"
	"github.com/zankv/zankv/conflict"
)

// The conflict log consists of the rows of kind OwnConflict. Package conflict defines the ids of
// its two kinds of rows: records, and keys that have diverged. One more row, with the id 00, counts
// the others, so that a new leader can continue to count without reading them. Each event that
// changes other rows includes it:
//
//	offset  size
//	0       1     format, 01
//	1             uvarints: records, their bytes, diverged keys, their bytes
//
// A row's bytes are those of its id and value.
const (
	countsFormat = 0x01

	rowCounts   = 0x00
	rowRecord   = 0x01
	rowDiverged = 0x02
)

// counts are the numbers of rows in the conflict log, and their sizes in bytes.
type counts struct {
	records, recordBytes   uint64
	diverged, divergedSize uint64
}

func (c *counts) bytes() uint64 { return c.recordBytes + c.divergedSize }

func (c *counts) append(dst []byte) []byte {
	dst = append(dst, countsFormat)
	for _, n := range []uint64{c.records, c.recordBytes, c.diverged, c.divergedSize} {
		dst = binary.AppendUvarint(dst, n)
	}
	return dst
}

func readCounts(row []byte) (c counts, err error) {
	if len(row) == 0 || row[0] != countsFormat {
		return c, fmt.Errorf("counts of the conflict log: format % x; this program knows %d: a newer one wrote it", row[:min(len(row), 1)], countsFormat)
	}
	row = row[1:]
	for _, to := range []*uint64{&c.records, &c.recordBytes, &c.diverged, &c.divergedSize} {
		n, w := binary.Uvarint(row)
		if w <= 0 {
			return c, fmt.Errorf("counts of the conflict log are cut short: % x", row)
		}
		*to, row = n, row[w:]
	}
	return c, nil
}

// note counts the change of a row's size from before to after. Size 0 means that there is no row.
func (c *counts) note(id []byte, before, after int) {
	n, bytes := &c.records, &c.recordBytes
	if id[0] == rowDiverged {
		n, bytes = &c.diverged, &c.divergedSize
	}
	for _, step := range []struct {
		size int
		by   uint64
	}{{before, ^uint64(0)}, {after, 1}} {
		if step.size > 0 {
			*n += step.by
			*bytes += step.by * uint64(step.size)
		}
	}
}

// conflictLog is the leader's summary of the conflict log.
type conflictLog struct {
	counts counts // including changes in flight
	// flying holds, by id, the rows whose newest change isn't applied yet.
	flying map[string]flyingRow
	// keys holds the hashes of the keys that have diverged, and perhaps some that have healed.
	// sources holds the clusters that any of their rows names.
	keys    map[uint64]struct{}
	sources map[string]struct{}
	// batches counts the batches that changed the log. lost names the first such batch of its
	// generation that was dropped: counts went back to their values before it.
	batches uint64
	trimmed time.Time // when it last had no record beyond the age limit
	lost    struct{ generation, number uint64 }
}

var hashSeed = maphash.MakeSeed()

func hashKey(key []byte) uint64 { return maphash.Bytes(hashSeed, key) }

type flyingRow struct {
	batch *Batch
	own   int // index of the change in the batch's event
}

// rowsOfLog describes a batch's changes of the conflict log.
type rowsOfLog struct {
	undo     []rowUndo
	number   uint64 // the batch's number among those that change the log
	counted  int    // index of the counts' row among the batch's own changes, if hasCount
	hasCount bool
}

// rowUndo holds the state before one change, to restore it.
type rowUndo struct {
	own       int
	mutations int // number of the batch's mutations before the change
	id        string
	before    flyingRow
	counts    counts
	healed    []byte // the key, if the change removes its record of having diverged
}

// upTo returns how many changes of own rows a batch keeps if it keeps its first n mutations.
func (w *rowsOfLog) upTo(b *Batch, n int) int {
	own := len(b.Event.Own)
	for i := len(w.undo) - 1; i >= 0 && w.undo[i].mutations > n; i-- {
		own = w.undo[i].own
	}
	return own
}

// conflictRow returns a row as the open batch will leave it, or nil if there is none. The value is
// valid until the next call.
func (r *Receiver) conflictRow(id []byte) (value []byte, err error) {
	if at, flying := r.conflicts.flying[string(id)]; flying {
		return at.batch.Event.Own[at.own].Value, nil
	}
	value, ok, err := r.core.Store().OwnValue(r.replaying.row[:0], event.OwnConflict, id)
	r.replaying.row = value
	if err != nil || !ok {
		return nil, err
	}
	return value, nil
}

// putRow adds the change of a row of the conflict log to the open batch. An empty value removes the
// row. before is the size of the existing row.
func (r *Receiver) putRow(b *Batch, id, value []byte, before int, healed []byte) {
	b.term = r.term
	log := &r.conflicts
	if len(b.rows.undo) == 0 && !b.rows.hasCount {
		log.batches++
		b.rows.number = log.batches
	}
	after := 0
	if len(value) > 0 {
		after = len(id) + len(value)
	}
	u := rowUndo{mutations: len(b.Event.Mutations), id: string(id), before: log.flying[string(id)], counts: log.counts, healed: healed}
	u.own = b.Put(event.OwnChange{Kind: event.OwnConflict, ID: id, Value: value})
	b.rows.undo = append(b.rows.undo, u)
	log.counts.note(id, before, after)
	log.flying[u.id] = flyingRow{batch: b, own: u.own}
}

// cutRows reverts the changes of the conflict log among the batch's own changes from the n-th on.
func (b *Batch) cutRows(n int) {
	w := &b.rows
	for len(w.undo) > 0 && w.undo[len(w.undo)-1].own >= n {
		u := &w.undo[len(w.undo)-1]
		b.term.conflicts.restore(u)
		*u = rowUndo{}
		w.undo = w.undo[:len(w.undo)-1]
	}
	w.hasCount = w.hasCount && w.counted < n
}

// restore reverts one change.
func (log *conflictLog) restore(u *rowUndo) {
	log.counts = u.counts
	if u.before.batch != nil {
		log.flying[u.id] = u.before
	} else {
		delete(log.flying, u.id)
	}
}

// Finish updates the counts' row in a batch, before the raft loop may take the batch.
func (r Hooks) Finish(b *Batch) {
	w := &b.rows
	if len(w.undo) == 0 {
		return
	}
	value := r.conflicts.counts.append(nil)
	if !w.hasCount {
		w.hasCount, w.counted = true, b.Put(event.OwnChange{Kind: event.OwnConflict, ID: []byte{rowCounts}, Value: value})
		return
	}
	own := &b.Event.Own[w.counted]
	b.Bytes += len(value) - len(own.Value)
	own.Value = value
}

// settleRows updates the summary when a batch is settled.
func (r *Receiver) settleRows(b *Batch, applied bool) {
	w := &b.rows
	for i := range w.undo {
		if u := &w.undo[i]; r.conflicts.flying[u.id].batch == b {
			delete(r.conflicts.flying, u.id)
		}
	}
	if applied {
		r.forgetHealed(w)
		return
	}
	lost := &r.conflicts.lost
	if len(w.undo) == 0 || b.Generation == lost.generation && w.number > lost.number && lost.number > 0 {
		return // an earlier batch is lost, too, and its counts are the right ones
	}
	lost.generation, lost.number = b.Generation, w.number
	r.conflicts.counts = w.undo[0].counts
}

// readConflictLog initializes the summary from applied state.
func (r *Receiver) readConflictLog() error {
	c, err := countsOf(r.core.Store())
	if err != nil {
		return fmt.Errorf("partition %s: %w", r.opts.Name, err)
	}
	r.conflicts.counts = c
	if c.diverged == 0 {
		return nil
	}
	var broken error
	err = r.core.Store().OwnAfter(event.OwnConflict, []byte{rowDiverged}, func(id, value []byte) bool {
		_, d, rerr := conflict.Row(id, value)
		if rerr != nil {
			broken = fmt.Errorf("partition %s: conflict log: %w", r.opts.Name, rerr)
			return false
		}
		r.noteDiverged(d.Key, d.Source)
		return true
	})
	return cmp.Or(err, broken)
}

// countsOf reads the row of counts. After a growth that is missing until the log changes, so the rows are counted.
func countsOf(s *store.Store) (c counts, err error) {
	row, ok, err := s.OwnValue(nil, event.OwnConflict, []byte{rowCounts})
	switch {
	case err != nil:
		return c, err
	case ok:
		return readCounts(row)
	}
	err = s.Own(event.OwnConflict, func(id, value []byte) bool {
		c.note(id, 0, len(id)+len(value))
		return true
	})
	return c, err
}
