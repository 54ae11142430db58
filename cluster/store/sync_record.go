package store

import (
	"encoding/binary"

	"github.com/zankv/zankv/cdc/event"
)

// SyncRecord describes the last full sync from one cluster into a partition, over all senders of that cluster. It is
// the row of kind OwnFullSync whose id is the cluster's. Its value, in the terms of the OwnSender row:
//
//	offset  size
//	0       1     format, 01
//	1             flags, uvarint
//	              after, position
//	              began, had and ended, time each
type SyncRecord struct {
	Flags SyncFlags
	// After is the last entry before the sync. It is zero if a release without records has begun the sync.
	After event.Position
	// Began and Ended are times of the partition's hybrid clock (ns). Ended is 0 while the sync is unfinished.
	Began, Ended int64
	// Had is the time up to which the partition had the cluster's changes at After, or 0.
	Had int64
}

// SyncFlags say what has happened to a full sync. The bits are on disk: never renumber.
type SyncFlags uint32

const (
	// SyncFirst means that the partition had neither keys nor a checkpoint before the sync.
	SyncFirst SyncFlags = 1
	// SyncChanged means that the sync has changed keys or runs in a standby, and no operator has accepted that since.
	SyncChanged SyncFlags = 2
	// SyncHalted means that an operator takes the sync back, or has done so. The cluster's changes are refused, and
	// the partition's links are held.
	SyncHalted SyncFlags = 4
	// SyncForgotten means that a sender was forgotten during the sync.
	SyncForgotten SyncFlags = 8
	// SyncOrphaned means that no sync can make the partition consistent any more.
	SyncOrphaned SyncFlags = 16
)

// Has reports whether any of some flags is set.
func (s SyncRecord) Has(flags SyncFlags) bool { return s.Flags&flags != 0 }

// Torn reports whether the partition has keys from before the sync beside keys that it has brought.
func (s SyncRecord) Torn() bool { return s.Ended == 0 && s.Has(SyncChanged) }

// SyncRecordChange returns the change that writes a cluster's record.
func SyncRecordChange(cluster string, s SyncRecord) event.OwnChange {
	row := appendPosition(binary.AppendUvarint([]byte{rowFormat}, uint64(s.Flags)), s.After)
	for _, time := range [...]int64{s.Began, s.Had, s.Ended} {
		row = binary.AppendVarint(row, time)
	}
	return event.OwnChange{Kind: event.OwnFullSync, ID: []byte(cluster), Value: row}
}

// SyncRecords returns the records by cluster.
func (n *Snapshot) SyncRecords() (map[string]SyncRecord, error) {
	all := map[string]SyncRecord{}
	return all, visitOwnRows(n.reader, event.OwnFullSync, func(cluster, row []byte) (bool, error) {
		if err := checkRow("full sync's", row, 2); err != nil {
			return false, err
		}
		f := rowDecoder{p: row[1:]}
		all[string(cluster)] = SyncRecord{
			Flags: SyncFlags(f.uint32()), After: f.position(), Began: f.varint(), Had: f.varint(), Ended: f.varint(),
		}
		if f.bad || len(f.p) != 0 {
			return false, corruptf("full sync's row of %d bytes: % x", len(row), clip(row))
		}
		return true, nil
	})
}
