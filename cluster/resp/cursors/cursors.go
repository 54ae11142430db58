// Package cursors stores the positions of scans, for clients that expect a number as a cursor.
package cursors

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

// Cursor is the stored position of a SCAN or of a scan of a key's elements.
type Cursor struct {
	ID        uint64
	Owner     uint64 // the connection that made it; any connection may use it
	Namespace string
	Cluster   bool // made on a cluster port, so it covers only the partitions led here
	// Partition is one of so many Partitions.
	Partition, Partitions int
	Of                    uint64 // for a scan of elements: its command and key (see Table.Of); 0 for SCAN
	From                  []byte
}

// entry is a cursor with its elements in the two lists.
type entry struct {
	*Cursor
	inAll, inOwner *list.Element
}

// Table is the node's bounded table of scans. When it is full, the least recently used cursor is
// dropped. A connection that exceeds its share loses its own cursors first. A cursor can be used
// repeatedly while it is in the table.
type Table struct {
	max      int
	maxBytes int // of the keys in all cursors
	seed     maphash.Seed
	mu       struct {
		sync.Mutex
		byID    map[uint64]*entry
		used    list.List             // of *entry, most recently used first
		byOwner map[uint64]*list.List // the same, for each connection
		bytes   int
	}
}

// Init prepares an empty table for so many cursors, and bytes of their keys.
func (t *Table) Init(max, maxBytes int) {
	t.max, t.maxBytes, t.seed = max, maxBytes, maphash.MakeSeed()
	t.mu.byID = make(map[uint64]*entry)
	t.mu.byOwner = make(map[uint64]*list.List)
}

// Len returns the number of cursors.
func (t *Table) Len() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.mu.used.Len()
}

// Of returns a non-zero hash that identifies a scan of elements by its command and key.
func (t *Table) Of(spec *command.Spec, key []byte) uint64 {
	var h maphash.Hash
	h.SetSeed(t.seed)
	h.WriteString(spec.Name)
	h.WriteByte(0)
	h.Write(key)
	return h.Sum64() | 1
}

// Add stores a cursor and returns its id. Ids are random, so that a cursor from another node or
// from before a restart isn't taken for one of these. They stay below 2^53, which every client's
// number type can hold.
func (t *Table) Add(c *Cursor) uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	for c.ID == 0 || t.mu.byID[c.ID] != nil {
		var b [8]byte
		rand.Read(b[:])
		c.ID = binary.LittleEndian.Uint64(b[:]) >> 11
	}
	own := t.mu.byOwner[c.Owner]
	if own == nil {
		own = list.New()
		t.mu.byOwner[c.Owner] = own
	}
	r := &entry{Cursor: c}
	r.inAll, r.inOwner = t.mu.used.PushFront(r), own.PushFront(r)
	t.mu.byID[c.ID] = r
	t.mu.bytes += len(c.From)
	if own.Len() > max(t.max/ownerShare, ownerLeast) {
		t.drop(own.Back().Value.(*entry))
	}
	for t.mu.used.Len() > t.max || t.mu.bytes > t.maxBytes {
		t.drop(t.mu.used.Back().Value.(*entry))
	}
	return c.ID
}

// drop removes a cursor. The caller holds the lock.
func (t *Table) drop(r *entry) {
	t.mu.used.Remove(r.inAll)
	own := t.mu.byOwner[r.Owner]
	if own.Remove(r.inOwner); own.Len() == 0 {
		delete(t.mu.byOwner, r.Owner)
	}
	delete(t.mu.byID, r.ID)
	t.mu.bytes -= len(r.From)
}

// Get returns a cursor, or nil. The caller must not change it.
func (t *Table) Get(id uint64) *Cursor {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.mu.byID[id]
	if r == nil {
		return nil
	}
	t.mu.used.MoveToFront(r.inAll)
	t.mu.byOwner[r.Owner].MoveToFront(r.inOwner)
	return r.Cursor
}
