package backupdir

import (
	"cmp"
	"math"

	"github.com/zankv/zankv/backupfmt"
)

// Sizes are the largest parts of some records, in bytes.
type Sizes struct {
	Key    int // as in the record: without the file's table
	SubKey int // a field or a member
	Value  int // a string, a field's value or a list item
	Piece  int // a record of a collection, as a node counts it
}

// elementOverhead is what RESTORE counts for an element besides its content.
const elementOverhead = 48

// Add includes a record.
func (s *Sizes) Add(t backupfmt.Type, rec *backupfmt.Record) {
	s.Key = max(s.Key, len(rec.Key))
	if t == backupfmt.KV {
		s.Value = max(s.Value, len(rec.Value))
		return
	}
	piece := 0
	for i := range rec.Elements {
		name, value := len(rec.Elements[i].Name), len(rec.Elements[i].Value)
		piece += name + value + elementOverhead
		switch t {
		case backupfmt.Stream: // a row has all fields of an entry
		case backupfmt.List:
			s.Value = max(s.Value, name)
		default:
			s.SubKey, s.Value = max(s.SubKey, name), max(s.Value, value)
		}
	}
	s.Piece = max(s.Piece, piece)
}

// Lifetimes say until when some records have a key of each kind, in ms since 1970; 0 if they have none.
type Lifetimes struct{ Streams, JSON, ExpiringFields int64 }

// Add includes a record.
func (l *Lifetimes) Add(t backupfmt.Type, rec *backupfmt.Record) {
	until := cmp.Or(rec.Facts.ExpireAt, math.MaxInt64)
	switch {
	case t == backupfmt.Stream:
		l.Streams = max(l.Streams, until)
	case rec.Facts.JSON:
		l.JSON = max(l.JSON, until)
	case rec.FieldsExpire():
		l.ExpiringFields = max(l.ExpiringFields, until)
	}
}
