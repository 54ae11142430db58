package rdb

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"slices"
	"strconv"

	"github.com/zankv/zankv/cdc/event"
)

// The store keeps a stream as rows, which cluster/command draws (stream.go). This file has their names
// and makes the rows of a Stream. StreamWriter goes the other way.

// GroupRow returns the name of a group's row.
func GroupRow(group []byte) []byte { return append([]byte{'g'}, group...) }

// ConsumerRows returns how the names of the rows of a group's consumers begin. The consumer follows.
func ConsumerRows(group []byte) []byte { return lengthAndName([]byte{'c'}, group) }

// PendingRows returns how the names of the rows of a group's pending entries begin. An id follows.
func PendingRows(group []byte) []byte { return lengthAndName([]byte{'p'}, group) }

// OwnedRows returns how the names of the rows begin that find the pending entries of a group's
// consumers.
func OwnedRows(group []byte) []byte { return lengthAndName([]byte{'o'}, group) }

// OwnedRowsOf returns how those of one consumer begin. An id follows.
func OwnedRowsOf(group, consumer []byte) []byte { return lengthAndName(OwnedRows(group), consumer) }

// lengthAndName appends a name so that no other name begins with the result.
func lengthAndName(dst, name []byte) []byte {
	return append(append(strconv.AppendInt(dst, int64(len(name)), 10), ' '), name...)
}

// idDigits is the length of an id in a row's name.
const idDigits = 32

// AppendRowID appends an id as the names of rows have it.
func AppendRowID(dst []byte, id event.StreamID) []byte {
	var raw [idDigits / 2]byte
	binary.BigEndian.PutUint64(raw[:], id.Ms)
	binary.BigEndian.PutUint64(raw[8:], id.Seq)
	return hex.AppendEncode(dst, raw[:])
}

// RowID returns the id at the end of a row's name.
func RowID(name []byte) (id event.StreamID) {
	if n := len(name) - idDigits; n >= 0 {
		id.Ms, _ = strconv.ParseUint(string(name[n:n+idDigits/2]), 16, 64)
		id.Seq, _ = strconv.ParseUint(string(name[n+idDigits/2:]), 16, 64)
	}
	return id
}

// AppendRowNumber appends a number to the value of a row.
func AppendRowNumber(dst []byte, n int64) []byte {
	return event.AppendRowString(dst, strconv.FormatInt(n, 10))
}

// CutRowName splits the name of a row about a group, without its first letter, into the group and the rest.
func CutRowName(text []byte) (name, rest []byte, ok bool) {
	digits, rest, _ := bytes.Cut(text, []byte{' '})
	n, err := strconv.Atoi(string(digits))
	if err != nil || n < 0 || n > len(rest) {
		return nil, nil, false
	}
	return rest[:n:n], rest[n:], true
}

// appendState appends a stream's state as the store keeps it.
func (s *Stream) appendState(dst []byte) []byte {
	for _, id := range [...]event.StreamID{s.Last, s.First, s.MaxDeleted} {
		dst = append(id.Append(dst), ' ')
	}
	return strconv.AppendInt(append(strconv.AppendUint(dst, s.Added, 10), ' '), int64(len(s.Entries)), 10)
}

// Rows returns a stream as the store keeps it: its state, and its rows in the order of their names. ok
// is false if two rows have the same name.
func (s *Stream) Rows() (state []byte, rows []event.Element, ok bool) {
	rows = make([]event.Element, 0, 1+len(s.Entries))
	rows = append(rows, event.Element{Sub: event.StreamID{}.AppendSub(nil), Value: []byte{0}})
	for _, e := range s.Entries {
		var value []byte
		for _, text := range e.Fields {
			value = event.AppendRowString(value, text)
		}
		rows = append(rows, event.Element{Sub: e.ID.AppendSub(nil), Value: value})
	}
	for i := range s.Groups {
		rows = append(rows, s.Groups[i].rows()...)
	}
	byName := func(a, b event.Element) int { return bytes.Compare(a.Sub, b.Sub) }
	slices.SortFunc(rows, byName)
	for i := 1; i < len(rows); i++ {
		if byName(rows[i-1], rows[i]) == 0 {
			return nil, nil, false
		}
	}
	return s.appendState(nil), rows, true
}

func (g *StreamGroup) rows() (rows []event.Element) {
	deliveries := make(map[event.StreamID]StreamPending, len(g.Pending))
	var lowest event.StreamID
	for i, p := range g.Pending {
		deliveries[p.ID] = p
		if i == 0 || before(p.ID, lowest) {
			lowest = p.ID
		}
	}
	value := AppendRowNumber(AppendRowNumber(event.AppendRowString(nil, g.Last.Append(nil)), g.Read), int64(len(g.Pending)))
	rows = append(rows, event.Element{Sub: GroupRow(g.Name), Value: event.AppendRowString(value, lowest.Append(nil))})
	for _, one := range g.Consumers {
		value := AppendRowNumber(AppendRowNumber(AppendRowNumber(nil, one.Seen), one.Active), int64(len(one.Pending)))
		rows = append(rows, event.Element{Sub: append(ConsumerRows(g.Name), one.Name...), Value: value})
		for _, id := range one.Pending {
			value := AppendRowNumber(event.AppendRowString(nil, one.Name), deliveries[id].Time)
			rows = append(rows,
				event.Element{Sub: AppendRowID(PendingRows(g.Name), id), Value: AppendRowNumber(value, int64(deliveries[id].Count))},
				event.Element{Sub: AppendRowID(OwnedRowsOf(g.Name, one.Name), id), Value: []byte{0}})
		}
	}
	return rows
}
