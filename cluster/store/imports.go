package store

import (
	"encoding/binary"

	"github.com/zankv/zankv/cdc/event"
)

// The rows of kind OwnImport. All numbers are little-endian.
//
//	        the mark, without an id       a checkpoint, with the source's name as id
//	offset  size                          offset  size
//	0       8     Owner                   0       8     Copy
//	8       1     1 if Finished, else 0   8       8     Offset
//	9       …     Status                  16      8     Step
//	                                      24      …     ReplicationID
const (
	importMarkHead       = 9
	importCheckpointHead = 24
)

// ImportMark says that a partition is being filled from a Redis server.
type ImportMark struct {
	// Owner identifies the only process that may change the partition. It is 0 if there is no mark.
	Owner uint64
	// Finished ends the effects of the mark.
	Finished bool
	// Status is the owner's record.
	Status []byte
}

// Active reports whether the import is under way.
func (m ImportMark) Active() bool { return m.Owner != 0 && !m.Finished }

// Change returns the change that stores the mark.
func (m ImportMark) Change() event.OwnChange {
	row := append(binary.LittleEndian.AppendUint64(nil, m.Owner), 0)
	if m.Finished {
		row[8] = 1
	}
	return event.OwnChange{Kind: event.OwnImport, Value: append(row, m.Status...)}
}

// ImportCheckpoint is the position of the last commands that a partition has applied of one server.
// cdc/client/import.proto describes the fields.
type ImportCheckpoint struct {
	Copy, Offset, Step int64
	ReplicationID      string
}

// Change returns the change that stores the checkpoint of a source.
func (c ImportCheckpoint) Change(source string) event.OwnChange {
	row := make([]byte, 0, importCheckpointHead+len(c.ReplicationID))
	for _, n := range [...]int64{c.Copy, c.Offset, c.Step} {
		row = binary.LittleEndian.AppendUint64(row, uint64(n))
	}
	return event.OwnChange{Kind: event.OwnImport, ID: []byte(source), Value: append(row, c.ReplicationID...)}
}

// ImportMark reads the partition's mark. Any goroutine may call it.
func (s *Store) ImportMark() (ImportMark, error) {
	v, ok, err := s.OwnValue(nil, event.OwnImport, nil)
	if err != nil || !ok {
		return ImportMark{}, err
	}
	if len(v) < importMarkHead {
		return ImportMark{}, corruptf("import mark of %s: %x", s.id, v)
	}
	return ImportMark{Owner: binary.LittleEndian.Uint64(v), Finished: v[8] == 1, Status: v[importMarkHead:]}, nil
}

// ImportCheckpoint reads the checkpoint of a source. It is zero if nothing was applied.
func (s *Store) ImportCheckpoint(source string) (ImportCheckpoint, error) {
	v, ok, err := s.OwnValue(nil, event.OwnImport, []byte(source))
	if err != nil || !ok {
		return ImportCheckpoint{}, err
	}
	if len(v) < importCheckpointHead {
		return ImportCheckpoint{}, corruptf("import checkpoint %q of %s: %x", source, s.id, v)
	}
	number := func(at int) int64 { return int64(binary.LittleEndian.Uint64(v[at:])) }
	return ImportCheckpoint{number(0), number(8), number(16), string(v[importCheckpointHead:])}, nil
}

// ImportSources returns the names of the sources that have a checkpoint.
func (s *Store) ImportSources() (all []string, err error) {
	err = s.OwnAfter(event.OwnImport, nil, func(id, _ []byte) bool {
		if len(id) > 0 {
			all = append(all, string(id))
		}
		return true
	})
	return all, err
}
