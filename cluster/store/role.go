package store

import (
	"encoding/binary"

	"github.com/zankv/zankv/cdc/event"
)

// Role determines who may write to a partition.
type Role struct {
	// SyncerOnly refuses writes by clients. Changes from another cluster are still written.
	SyncerOnly bool
	// Since is the position of the entry that switched the role. The role applies to everything
	// after it. It is zero if the role was never switched.
	Since event.Position
	// Generation is that of the last opening; zero if there was none.
	Generation Generation
}

// Generation orders the openings of a namespace across its clusters.
type Generation struct {
	// Number is a time in ms since 1970, unless an earlier opening had a higher one.
	Number int64 `json:"generation,omitempty"`
	// Sole says that a switchover or a failover made the cluster the only primary.
	Sole bool `json:"sole,omitempty"`
}

// The row of kind OwnGeneration, which has no id:
//
//	offset  size
//	0       8     Number, little-endian
//	8       1     1 if Sole, else 0
const generationRow = 9

// GenerationChange returns the change that stores the generation of an opening.
func GenerationChange(g Generation) event.OwnChange {
	row := append(binary.LittleEndian.AppendUint64(nil, uint64(g.Number)), 0)
	if g.Sole {
		row[8] = 1
	}
	return event.OwnChange{Kind: event.OwnGeneration, Value: row}
}

func (s *Store) generation() (Generation, error) {
	v, ok, err := s.OwnValue(nil, event.OwnGeneration, nil)
	if err != nil || !ok {
		return Generation{}, err
	}
	if len(v) != generationRow {
		return Generation{}, corruptf("generation of %s: %x", s.id, v)
	}
	return Generation{Number: int64(binary.LittleEndian.Uint64(v)), Sole: v[8] == 1}, nil
}

// The row of kind OwnRole, which has no id:
//
//	offset  size  in the entry       in the store
//	0       1     1 everybody        the same
//	              2 the syncer only
//	1       8     -                  term of the entry, little-endian
//	9       8     -                  index of the entry, little-endian
//
// The projection adds the position, which is unknown until the entry is in the log.
const (
	roleEverybody  = 1
	roleSyncerOnly = 2

	roleRow = 17
)

// RoleChange returns the change that switches the partition's role.
func RoleChange(syncerOnly bool) event.OwnChange {
	to := byte(roleEverybody)
	if syncerOnly {
		to = roleSyncerOnly
	}
	return event.OwnChange{Kind: event.OwnRole, Value: []byte{to}}
}

// appendRoleRow appends the row that a change produces.
func appendRoleRow(dst []byte, pos event.Position, o *event.OwnChange) ([]byte, error) {
	if len(o.ID) != 0 || len(o.Value) != 1 || o.Value[0] != roleEverybody && o.Value[0] != roleSyncerOnly {
		return dst, eventf("at %s: role %x of %q is unknown here: the leader runs a newer program; this one knows roles %d and %d", pos, o.Value, clip(o.ID), roleEverybody, roleSyncerOnly)
	}
	dst = append(dst, o.Value[0])
	dst = binary.LittleEndian.AppendUint64(dst, pos.Term)
	return binary.LittleEndian.AppendUint64(dst, pos.Index), nil
}

// Role reads the partition's role. It is the zero Role if the role was never switched. Any
// goroutine may call it.
func (s *Store) Role() (Role, error) {
	v, ok, err := s.OwnValue(nil, event.OwnRole, nil)
	if err != nil || !ok {
		return Role{}, err
	}
	if len(v) != roleRow || v[0] != roleEverybody && v[0] != roleSyncerOnly {
		return Role{}, corruptf("role of %s: %x", s.id, v)
	}
	g, err := s.generation()
	return Role{
		Generation: g,
		SyncerOnly: v[0] == roleSyncerOnly,
		Since:      event.Position{Term: binary.LittleEndian.Uint64(v[1:]), Index: binary.LittleEndian.Uint64(v[9:])},
	}, err
}
