package resp

import (
	"container/list"
	"crypto/rand"
	"encoding/binary"
	"hash/maphash"
	"sync"

	"github.com/zankv/zankv/cluster/command"
)

// The cursors of one connection may fill 1/ownerShare of the table, and at least ownerLeast are always allowed.
const ownerShare, ownerLeast = 64, 16

// cursor is the stored position of a SCAN or of a scan of a key's elements.
type cursor struct {
	id        uint64
	owner     uint64 // the connection that made it; any connection may use it
	namespace string
	cluster   bool // made on a cluster port, so it covers only the partitions led here
	partition int
	of        uint64 // for a scan of elements: its command and key (see cursors.of); 0 for SCAN
	from      []byte
}

// cursorEntry is a cursor with its elements in the two lists.
type cursorEntry struct {
	*cursor
	inAll, inOwner *list.Element
}

// cursors is the node's bounded table of scans. When it is full, the least recently used cursor is
// dropped. A connection that exceeds its share loses its own cursors first. A cursor can be used
// repeatedly while it is in the table.
type cursors struct {
	max      int
	maxBytes int // of the keys in all cursors
	seed     maphash.Seed
	mu       struct {
		sync.Mutex
		byID    map[uint64]*cursorEntry
		used    list.List             // of *remembered, most recently used first
		byOwner map[uint64]*list.List // the same, for each connection
		bytes   int
	}
}

func (t *cursors) init(max, maxBytes int) {
	t.max, t.maxBytes, t.seed = max, maxBytes, maphash.MakeSeed()
	t.mu.byID = make(map[uint64]*cursorEntry)
	t.mu.byOwner = make(map[uint64]*list.List)
}

func (t *cursors) len() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.mu.used.Len()
}

// of returns a non-zero hash that identifies a scan of elements by its command and key.
func (t *cursors) of(spec *command.Spec, key []byte) uint64 {
	var h maphash.Hash
	h.SetSeed(t.seed)
	h.WriteString(spec.Name)
	h.WriteByte(0)
	h.Write(key)
	return h.Sum64() | 1
}

// add stores a cursor and returns its id. Ids are random, so that a cursor from another node or
// from before a restart isn't taken for one of these. They stay below 2^53, which every client's
// number type can hold.
func (t *cursors) add(c *cursor) uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	for c.id == 0 || t.mu.byID[c.id] != nil {
		var b [8]byte
		rand.Read(b[:])
		c.id = binary.LittleEndian.Uint64(b[:]) >> 11
	}
	own := t.mu.byOwner[c.owner]
	if own == nil {
		own = list.New()
		t.mu.byOwner[c.owner] = own
	}
	r := &cursorEntry{cursor: c}
	r.inAll, r.inOwner = t.mu.used.PushFront(r), own.PushFront(r)
	t.mu.byID[c.id] = r
	t.mu.bytes += len(c.from)
	if own.Len() > max(t.max/ownerShare, ownerLeast) {
		t.drop(own.Back().Value.(*cursorEntry))
	}
	for t.mu.used.Len() > t.max || t.mu.bytes > t.maxBytes {
		t.drop(t.mu.used.Back().Value.(*cursorEntry))
	}
	return c.id
}

// drop removes a cursor. The caller holds the lock.
func (t *cursors) drop(r *cursorEntry) {
	t.mu.used.Remove(r.inAll)
	own := t.mu.byOwner[r.owner]
	if own.Remove(r.inOwner); own.Len() == 0 {
		delete(t.mu.byOwner, r.owner)
	}
	delete(t.mu.byID, r.id)
	t.mu.bytes -= len(r.from)
}

func (t *cursors) get(id uint64) *cursor {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.mu.byID[id]
	if r == nil {
		return nil
	}
	t.mu.used.MoveToFront(r.inAll)
	t.mu.byOwner[r.owner].MoveToFront(r.inOwner)
	return r.cursor
}
