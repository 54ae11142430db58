package store

import (
	"bytes"
	"encoding/binary"
	"errors"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cdc/event/library"
)

// A library of functions has two rows with its name as id. The row of kind OwnLibrary is its code.
// The row of kind OwnLibraryVersion stays after a deletion, in a namespace that replicates:
//
//	offset  size  meaning
//	0       8     time, little-endian
//	8       32    digest of the code that the time belongs to; zeros for a deletion
//
// A leader of an earlier release changes the code and leaves this row alone. The digest shows that,
// and the change then counts as the direct successor of the row's version.
//
// The definition of a secondary index has the same two rows, with OwnIndex in place of OwnLibrary.
const libraryVersionRow = 8 + len(library.Digest{})

// The first partition lists its recent changes of libraries in rows of kind OwnLibraryChange. The id
// is the change's time, 8 bytes big-endian, and then the name:
//
//	offset  size  meaning
//	0       8     index of the entry before, little-endian
//	8       -     the code; nothing for a deletion
//
// The row without an id has the time up to which changes were removed from the list, little-endian.
const (
	mostLibraryChanges     = 4096
	mostLibraryChangeBytes = 16 << 20
)

// Libraries is what a partition stores about libraries.
type Libraries struct {
	Versions library.Set
	// Codes are the requested libraries.
	Codes []library.Library
	// Changes are the listed changes after the requested time, in order. The list has all changes
	// after Forgotten, up to Until.
	Changes          []library.Change
	Forgotten, Until int64
}

// LibraryVersions returns the versions of all libraries, deleted ones included.
func (s *Store) LibraryVersions() (library.Set, error) {
	all, err := s.Libraries(nil, -1)
	return all.Versions, err
}

// Libraries returns all versions, the codes of some libraries, and the changes after a time. With a
// negative time it returns no changes. Any goroutine may call it.
func (s *Store) Libraries(codes []string, after int64) (Libraries, error) {
	all := Libraries{Until: s.State().Clock}
	role, err := s.Role()
	if err != nil {
		return all, err
	}
	n := s.Snapshot()
	defer n.Close()
	stamps, err := n.libraryStamps()
	if err != nil {
		return all, err
	}
	all.Versions = library.Set{}
	for name, stamp := range stamps {
		all.Versions[name] = versionOfCode(stamp, library.Digest{})
	}
	wanted := make(map[string]bool, len(codes))
	for _, name := range codes {
		wanted[name] = true
	}
	visit := func(id, code []byte) bool {
		name := string(id)
		stamp, stamped := stamps[name]
		v := versionOfCode(stamp, library.DigestOf(code))
		switch {
		case stamped:
		case role.SyncerOnly:
			v.Time = library.UndatedClosed
		default:
			v.Time = library.UndatedOpen
		}
		if all.Versions[name] = v; wanted[name] {
			all.Codes = append(all.Codes, library.Library{Name: name, Time: v.Time, Code: bytes.Clone(code)})
		}
		return true
	}
	if err = errors.Join(n.Own(event.OwnLibrary, visit), n.Own(event.OwnIndex, visit)); err != nil || after < 0 {
		return all, err
	}
	all.Forgotten, err = n.libraryChanges(func(c *library.Change) {
		if all.Until = max(all.Until, c.Time); c.Time > after {
			all.Changes = append(all.Changes, *c)
			all.Changes[len(all.Changes)-1].Code = bytes.Clone(c.Code)
		}
	})
	all.Until = max(all.Until, all.Forgotten)
	return all, err
}

// versionOfCode returns the version of the stored code, given the content of the version's row.
func versionOfCode(stamp library.Version, code library.Digest) library.Version {
	if stamp.Digest == code {
		return stamp
	}
	return library.Version{Time: stamp.Time + 1, Digest: code}
}

func (n *Snapshot) libraryStamps() (library.Set, error) {
	stamps := library.Set{}
	var bad error
	err := n.Own(event.OwnLibraryVersion, func(id, row []byte) bool {
		if len(row) != libraryVersionRow {
			bad = corruptf("version of library %q: %x", clip(id), clip(row))
			return false
		}
		stamps[string(id)] = library.Version{Time: int64(binary.LittleEndian.Uint64(row)), Digest: library.Digest(row[8:])}
		return true
	})
	if err != nil {
		return nil, err
	}
	return stamps, bad
}

// libraryChanges visits the listed changes in order. The code is valid only during the call.
func (n *Snapshot) libraryChanges(visit func(*library.Change)) (forgotten int64, err error) {
	var bad error
	err = n.Own(event.OwnLibraryChange, func(id, row []byte) bool {
		switch {
		case len(row) < 8, len(id) > 0 && len(id) <= 8:
			bad = corruptf("change of a library %x: %x", clip(id), clip(row))
		case len(id) == 0:
			forgotten = int64(binary.LittleEndian.Uint64(row))
		default:
			l := library.Library{Name: string(id[8:]), Time: int64(binary.BigEndian.Uint64(id)), Code: row[8:]}
			visit(&library.Change{Library: l, After: binary.LittleEndian.Uint64(row)})
		}
		return bad == nil
	})
	if err != nil {
		return 0, err
	}
	return forgotten, bad
}

// LibraryRows returns the rows that store a version of a library. Without tombstone, a deletion
// leaves no row. That of an index always leaves one, by which a deletion is completed in all partitions.
func LibraryRows(l *library.Library, tombstone bool) [2]event.OwnChange {
	kind := event.OwnLibrary
	if _, isIndex := library.IndexOf(l.Name); isIndex {
		kind, tombstone = event.OwnIndex, true
	}
	var stamp []byte
	if v := l.Version(); v.Exists() || tombstone {
		stamp = append(binary.LittleEndian.AppendUint64(nil, uint64(v.Time)), v.Digest[:]...)
	}
	id := []byte(l.Name)
	return [...]event.OwnChange{
		{Kind: kind, ID: id, Value: l.Code},
		{Kind: event.OwnLibraryVersion, ID: id, Value: stamp},
	}
}

// ListLibraryChanges returns the rows that add changes to the list, and remove the oldest ones beyond
// its limits. now is the time of the event that gets the rows, and no other may be in flight. If the
// changes take more than room bytes, they count as forgotten at once.
func (s *Store) ListLibraryChanges(changes []library.Library, now int64, room int) ([]event.OwnChange, error) {
	type listed struct {
		id    []byte
		time  int64
		bytes int
	}
	var old []listed
	size, added := 0, 0
	n := s.Snapshot()
	defer n.Close()
	forgotten, err := n.libraryChanges(func(c *library.Change) {
		old = append(old, listed{libraryChangeID(c.Time, c.Name), c.Time, len(c.Code)})
		size, now = size+len(c.Code), max(now, c.Time+1)
	})
	if err != nil {
		return nil, err
	}
	state := s.State()
	now = max(now, forgotten+1, state.Clock+1) // readers continue after a time
	var rows []event.OwnChange
	for i := range changes {
		c := &changes[i]
		row := append(binary.LittleEndian.AppendUint64(nil, state.Applied.Index), c.Code...)
		rows = append(rows, event.OwnChange{Kind: event.OwnLibraryChange, ID: libraryChangeID(now, c.Name), Value: row})
		added += len(row) + len(c.Name)
	}
	upTo := forgotten
	if added > min(room, mostLibraryChangeBytes) || len(changes) > mostLibraryChanges {
		rows, added, upTo = nil, 0, now
	}
	count := len(old) + len(rows)
	for _, c := range old {
		if c.time > upTo && count <= mostLibraryChanges && size+added <= mostLibraryChangeBytes {
			break
		}
		rows = append(rows, event.OwnChange{Kind: event.OwnLibraryChange, ID: c.id})
		count, size, upTo = count-1, size-c.bytes, max(upTo, c.time)
	}
	if upTo != forgotten {
		row := binary.LittleEndian.AppendUint64(nil, uint64(upTo))
		rows = append(rows, event.OwnChange{Kind: event.OwnLibraryChange, Value: row})
	}
	return rows, nil
}

func libraryChangeID(time int64, name string) []byte {
	return append(binary.BigEndian.AppendUint64(nil, uint64(time)), name...)
}
