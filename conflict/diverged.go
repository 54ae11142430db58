package conflict

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"github.com/zankv/zankv/cdc/event"
)

// Diverged is the open record of a key that differs between this cluster and a source. It is
// removed when the key is repaired or written as a whole (Decision.Heals, or a local whole-key
// write).
type Diverged struct {
	ID     ID
	Key    []byte
	Source string // cluster id
	Type   event.Type
	Reason Reason // of the latest event; TooOld only if there was no other reason
	// First and Last are the first and the latest event of the source with a write that was held
	// back.
	First, Last Place
	// FirstAt and LastAt are the times (ns) of those decisions here.
	FirstAt, LastAt int64
	// Count is the number of events with a write that was held back.
	Count uint64
	// Latest is the highest version that was held back. Only a later whole-key write ends the
	// divergence.
	Latest Version
}

// DivergedID returns the id of the record for a key and a source.
func DivergedID(key []byte, source string) ID {
	return hashed(appendString(appendString([]byte{divergedRow}, key), source))
}

// Add adds a record with Action Diverge for this key and source. If d is empty, Add starts it. Each
// event counts once, so a repeated event does no harm. Add copies what it keeps.
func (d *Diverged) Add(rec *Record) {
	if d.Count == 0 {
		*d = Diverged{ID: DivergedID(rec.Key, rec.Source.Cluster), Key: bytes.Clone(rec.Key), Source: rec.Source.Cluster, First: rec.Source, FirstAt: rec.DecidedAt}
	}
	if v := rec.There.Version; v.Time > d.Latest.Time || v.Time == d.Latest.Time && v.Cluster > d.Latest.Cluster {
		d.Latest = v // every mutation of an event counts here
	}
	if d.Count > 0 && d.has(rec) {
		return
	}
	if d.Count++; d.Count == 1 || rec.Reason != TooOld {
		d.Reason = rec.Reason
	}
	d.Type, d.Last, d.LastAt = rec.There.Type, rec.Source, rec.DecidedAt
}

func (d *Diverged) has(rec *Record) bool {
	return rec.Source.Partition == d.Last.Partition && rec.Source.Position.Compare(d.Last.Position) <= 0
}

// Row ids of the conflict log (event.OwnChange.ID). The numbers are on disk: never renumber.
//
//	01 time id   a Record, by the time of the version that came in: 8 bytes big-endian
//	02 id        a Diverged
//	00           the partition's count of both kinds, no row of this package's (cluster/partition)
const (
	recordRow   = 1
	divergedRow = 2
)

// RowID returns the id of the record's row. Rows sort by the time of the incoming version.
func (rec *Record) RowID() []byte {
	b := binary.BigEndian.AppendUint64([]byte{recordRow}, uint64(rec.There.Version.Time))
	return append(b, rec.ID[:]...)
}

// RowID returns the id of the record's row.
func (d *Diverged) RowID() []byte { return append([]byte{divergedRow}, d.ID[:]...) }

// BeforeDiverged returns a row id above those of all conflicts, and below those of all diverged keys.
func BeforeDiverged() []byte { return []byte{divergedRow} }

// Row decodes a row of the conflict log, of either kind. The result borrows value.
func Row(id, value []byte) (rec *Record, d *Diverged, err error) {
	switch {
	case len(id) == 0:
		return nil, nil, fmt.Errorf("conflict: row without an id: %w", ErrCorrupt)
	case id[0] == recordRow:
		rec, err = DecodeRecord(value)
	case id[0] == divergedRow:
		d, err = DecodeDiverged(value)
	default:
		return nil, nil, fmt.Errorf("conflict: row of kind %d: %w: a newer program wrote it", id[0], ErrFormat)
	}
	return rec, d, err
}

// NeedsWholeKey reports whether the conflict can be resolved only by writing the whole key.
func (rec *Record) NeedsWholeKey() bool {
	timed := rec.Rule == RuleTimestamp && rec.Register != RegisterKey
	return rec.Action == Diverge && !timed || rec.There.Type == event.TypeBitmap && rec.Register == RegisterElement
}
