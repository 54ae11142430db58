package store

import (
	"encoding/binary"
	"slices"

	"github.com/zankv/zankv/cdc/event"
)

// OrderMark is a partition's memory of the last order from its namespace's record. Package primacy gives
// the fields their meaning.
type OrderMark struct {
	Revision uint64
	Leaving  bool
	// Heard is the highest generation of another cluster for which the partition has closed.
	Heard int64
	// LastEvent is the last event before an order closed the partition.
	LastEvent event.Position
}

// The rows of kind OwnSwitch. That with the id "record" is the JSON of a primacy.Record. That without an id
// is the OrderMark, little-endian:
//
//	offset  size
//	0       8     Revision
//	8       1     1 if Leaving, else 0
//	9       8     Heard
//	17      8     term of LastEvent
//	25      8     index of LastEvent
const (
	orderMarkRow = 33
	recordID     = "record"
)

// Change returns the change that stores the mark.
func (m OrderMark) Change() event.OwnChange {
	le := binary.LittleEndian
	row := append(le.AppendUint64(nil, m.Revision), 0)
	if m.Leaving {
		row[8] = 1
	}
	row = le.AppendUint64(le.AppendUint64(le.AppendUint64(row, uint64(m.Heard)), m.LastEvent.Term), m.LastEvent.Index)
	return event.OwnChange{Kind: event.OwnSwitch, Value: row}
}

// OrderMark reads the mark. It is zero if the partition has had no order.
func (s *Store) OrderMark() (OrderMark, error) {
	v, ok, err := s.OwnValue(nil, event.OwnSwitch, nil)
	if err != nil || !ok {
		return OrderMark{}, err
	}
	if len(v) != orderMarkRow || v[8] > 1 {
		return OrderMark{}, corruptf("order mark of %s: %x", s.id, v)
	}
	le := binary.LittleEndian
	return OrderMark{
		Revision: le.Uint64(v), Leaving: v[8] == 1, Heard: int64(le.Uint64(v[9:])),
		LastEvent: event.Position{Term: le.Uint64(v[17:]), Index: le.Uint64(v[25:])},
	}, nil
}

// SwitchRecordChange returns the change that stores the namespace's record.
func SwitchRecordChange(row []byte) event.OwnChange {
	return event.OwnChange{Kind: event.OwnSwitch, ID: []byte(recordID), Value: row}
}

// SwitchRecord reads the namespace's record. It is empty if there is none.
func (s *Store) SwitchRecord() ([]byte, error) {
	row, _, err := s.OwnValue(nil, event.OwnSwitch, []byte(recordID))
	return row, err
}

// SwitchRecord is Store.SwitchRecord at the snapshot's moment.
func (n *Snapshot) SwitchRecord() (row []byte, err error) {
	err = n.Own(event.OwnSwitch, func(id, value []byte) bool {
		if string(id) == recordID {
			row = slices.Clone(value)
		}
		return true
	})
	return row, err
}
