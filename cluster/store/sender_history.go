package store

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/engine"
)

// The row of kind OwnSenderHistory has the id of the OwnSender row that it extends. Programs that
// don't know histories read and write the OwnSender row without it. The value, in the terms of the
// OwnSender row, where a *gap* is two times, after and before:
//
//	offset  size
//	0       1     format, 01
//	1       8     history, little-endian
//	9             gap
//	              past, time
//	              stream, uvarint
//	              of a full sync under way: 01 and the first absent key, text; or 00
//	              number of gaps, uvarint, and for each, in the order of the clusters' ids: the cluster's id, text; gap
//
// A row of kind OwnAbsent notes a key that the state of a full sync lacks. Its id is the id of the
// OwnSender row followed by the key. Its value is the stream that lacked the key, in 8 bytes
// little-endian. Notes of a stream that broke off prove nothing.
const senderHistoryFormat = 0x01

// SenderHistoryChange returns the change that writes a sender's OwnSenderHistory row, or removes it
// if s is nil.
func SenderHistoryChange(id SenderID, s *Sender) event.OwnChange {
	o := event.OwnChange{Kind: event.OwnSenderHistory, ID: SenderKey(id)}
	if s == nil {
		return o
	}
	dst := binary.LittleEndian.AppendUint64([]byte{senderHistoryFormat}, uint64(s.History))
	dst = binary.AppendVarint(appendGap(dst, s.Gap), s.RecoveredUntil)
	dst = binary.AppendUvarint(dst, s.Stream)
	sync := s.Sync
	if sync == nil {
		sync = &FullSync{}
	}
	if sync.HasAbsent {
		dst = appendString(append(dst, 1), sync.Absent)
	} else {
		dst = append(dst, 0)
	}
	dst = binary.AppendUvarint(dst, uint64(len(sync.Gaps)))
	for _, cluster := range slices.Sorted(maps.Keys(sync.Gaps)) {
		dst = appendGap(appendString(dst, cluster), sync.Gaps[cluster])
	}
	o.Value = dst
	return o
}

// SameHistory reports whether SenderHistoryChange gives the same row for two states of a sender. It
// needn't compare Sync.Absent, which only changes together with HasAbsent or Stream.
func (s *Sender) SameHistory(other *Sender) bool {
	if s.History != other.History || s.Gap != other.Gap || s.RecoveredUntil != other.RecoveredUntil || s.Stream != other.Stream || (s.Sync == nil) != (other.Sync == nil) {
		return false
	}
	return s.Sync == nil || s.Sync.HasAbsent == other.Sync.HasAbsent && maps.Equal(s.Sync.Gaps, other.Sync.Gaps)
}

func appendGap(dst []byte, g event.Gap) []byte {
	return binary.AppendVarint(binary.AppendVarint(dst, g.After), g.Before)
}

func (f *rowDecoder) gap() event.Gap { return event.Gap{After: f.varint(), Before: f.varint()} }

// readSenderHistory completes a sender with its OwnSenderHistory row.
func readSenderHistory(r engine.Reader, key []byte, s *Sender) error {
	row, ok, err := r.Get(nil, appendOwnKey(nil, event.OwnSenderHistory, key))
	if err != nil || !ok {
		return err
	}
	if err := checkRow("sender's history", row, 2); err != nil {
		return err
	}
	f := rowDecoder{p: row[1:]}
	s.History, s.Gap, s.RecoveredUntil, s.Stream = event.History(f.fixed64()), f.gap(), f.varint(), f.uvarint()
	sync := s.Sync
	if sync == nil { // an older program may have ended the full sync
		sync = &FullSync{}
	}
	if sync.HasAbsent = f.uvarint() == 1; sync.HasAbsent {
		sync.Absent = append([]byte(nil), f.lengthPrefixed()...)
	}
	for range f.number() {
		if sync.Gaps == nil {
			sync.Gaps = make(map[string]event.Gap)
		}
		cluster := string(f.lengthPrefixed())
		sync.Gaps[cluster] = f.gap()
	}
	if f.bad || len(f.p) != 0 {
		return corruptf("sender's history row of %d bytes: % x", len(row), row[:min(len(row), 64)])
	}
	return nil
}

// AbsentChange notes that the state of a sender's full sync lacks a key, or removes the note.
func AbsentChange(id SenderID, key []byte, stream uint64, noted bool) event.OwnChange {
	o := event.OwnChange{Kind: event.OwnAbsent, ID: append(SenderKey(id), key...)}
	if noted {
		o.Value = binary.LittleEndian.AppendUint64(nil, stream)
	}
	return o
}

// AbsentKey is a key that was noted as missing, and the stream that lacked it.
type AbsentKey struct {
	Key    []byte
	Stream uint64
}

// AbsentKeys returns the first keys, at most most, that are noted as missing for a sender, in key
// order.
func (n *Snapshot) AbsentKeys(id SenderID, most int) (keys []AbsentKey, err error) {
	prefix := appendOwnKey(nil, event.OwnAbsent, SenderKey(id))
	err = scan(n.reader, prefix, prefixEnd(nil, prefix), func(row, value []byte) (bool, error) {
		if len(value) != 8 {
			return false, corruptf("note of an absent key: % x", clip(value))
		}
		keys = append(keys, AbsentKey{append([]byte(nil), row[len(prefix):]...), binary.LittleEndian.Uint64(value)})
		return len(keys) < most, nil
	})
	if err != nil {
		return nil, fmt.Errorf("sender %s: %w", id, err)
	}
	return keys, nil
}

// FormerHistory stands for the history of a sender's parent whose last changes may be missing. No log has it, so the
// new partition needs a full sync, and a late request of the parent is refused.
const FormerHistory event.History = 1
