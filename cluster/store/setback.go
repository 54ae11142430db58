package store

import (
	"bytes"
	"encoding/binary"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/engine"
)

// SetBack records the last repair of a partition whose time ran ahead. It is the only way in which
// State.Wall falls. State.Clock never does. The row has the kind OwnSetBack and no id, and is the same
// in the entry and in the store, little-endian:
//
//	offset  size
//	0       1     format, 01
//	1       1     1 if deadlines have yet to be moved, else 0
//	2       8     From
//	10      8     To
//	18      8     After
//	26      8     Until
type SetBack struct {
	// From and To are State.Wall before and after the repair, in ms since 1970.
	From, To int64
	// Deadlines whose version is in (After, Until] were set under the wrong time (ns).
	After, Until int64
	// Moving says that some of those deadlines may not have been moved yet.
	Moving bool
}

const setBackRow = 34

// Change returns the change that writes the row. The first change of a repair sets State.Wall to To.
// Its entry needs event.SetBackFormat, and To as its Wall.
func (b SetBack) Change() event.OwnChange {
	row := []byte{rowFormat, 0}
	if b.Moving {
		row[1] = 1
	}
	for _, n := range [...]int64{b.From, b.To, b.After, b.Until} {
		row = binary.LittleEndian.AppendUint64(row, uint64(n))
	}
	return event.OwnChange{Kind: event.OwnSetBack, Value: row}
}

func decodeSetBack(row []byte) (SetBack, error) {
	if err := checkRow("repair of the time", row, setBackRow); err != nil {
		return SetBack{}, err
	}
	at := func(offset int) int64 { return int64(binary.LittleEndian.Uint64(row[offset:])) }
	b := SetBack{Moving: row[1] == 1, From: at(2), To: at(10), After: at(18), Until: at(26)}
	if len(row) != setBackRow || row[1] > 1 || b.To <= 0 || b.To >= b.From {
		return SetBack{}, corruptf("repair of the time: % x", row[:min(len(row), 48)])
	}
	return b, nil
}

// setBack projects the result of SetBack.Change. a.key is the row's key. A repair's first entry is
// the one whose time is Until.
func (a *Apply) setBack(ev *event.Event, o *event.OwnChange) error {
	b, err := decodeSetBack(o.Value)
	if err != nil {
		return err
	}
	a.batch.Put(a.key, o.Value)
	if ev.Time == b.Until {
		a.state.Wall = b.To
		for _, t := range a.s.tallies {
			t.used = min(t.used, b.To)
		}
	}
	return nil
}

// SetBack returns the last repair of the partition's time, or the zero value. Any goroutine may call it.
func (s *Store) SetBack() (SetBack, error) {
	row, ok, err := s.OwnValue(nil, event.OwnSetBack, nil)
	if err != nil || !ok {
		return SetBack{}, err
	}
	return decodeSetBack(row)
}

// Deadline names a key that has an expiry, or a field of a hash that has one.
type Deadline struct {
	Key, Field []byte
	OfField    bool
}

// Deadlines returns at most limit deadlines in (after, until], in ms since 1970: those of keys, then
// those of fields. Some may belong to rows that are gone, until Clean has run. It continues after
// cursor, which is nil at first, and returns the next cursor, or nil at the end. Any goroutine may
// call it.
func (s *Store) Deadlines(after, until int64, cursor []byte, limit int) (all []Deadline, next []byte, err error) {
	snap := s.engine.NewSnapshot()
	defer snap.Close()
	families := []byte{famExpiry, famFieldExpiry}
	if cursor != nil && cursor[0] == famFieldExpiry {
		families = families[1:]
	}
	for _, family := range families {
		from := indexAfter(family, after)
		if cursor != nil && cursor[0] == family {
			from = append(bytes.Clone(cursor), 0)
		}
		if all, next, err = appendDeadlines(all, snap, from, indexAfter(family, until), limit); next != nil || err != nil {
			break
		}
	}
	return all, next, err
}

// appendDeadlines appends the index rows in [from, end). If all has reached the limit, it returns the
// last row.
func appendDeadlines(all []Deadline, r engine.Reader, from, end []byte, limit int) (_ []Deadline, last []byte, _ error) {
	err := scan(r, from, end, func(row, _ []byte) (bool, error) {
		if len(row) < 9 {
			return false, corruptf("expiry row: key % x", row)
		}
		row = bytes.Clone(row)
		d := Deadline{Key: row[9:]}
		if row[0] == famFieldExpiry {
			key, rest, ok := cutEscaped(nil, row[9:])
			if !ok || len(rest) < 8 {
				return false, corruptf("field expiry row: key % x", row)
			}
			d = Deadline{Key: key, Field: rest[8:], OfField: true}
		}
		if all = append(all, d); len(all) == limit {
			last = row
		}
		return last == nil, nil
	})
	return all, last, err
}
