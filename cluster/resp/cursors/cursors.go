// Package cursors stores the positions of scans, for clients and scripts that expect a number as a cursor.
//
// An id has 46 bits, so that Lua prints all its digits:
//
//	bits    meaning
//	38..45  the lowest byte of the id of the node that stores the cursor
//	0..37   random, so that a lost cursor isn't taken for another one
package cursors

import (
	"container/list"
	"hash/fnv"
	"math/rand/v2"
	"sync"
)

const (
	randomBits = 38
	// overhead is the memory of a cursor without its text.
	overhead = 320
	// Used cursors get 1/usedShare of the table.
	usedShare = 8
	// In a full table, a connection with over 1/ownerShare of the cursors loses its own first.
	ownerShare = 64
)

// MayHave reports whether a node may have issued a cursor. That can hold for several nodes.
func MayHave(node, id uint64) bool { return id>>randomBits == node&0xFF }

// Subject is what a scan walks over. A cursor continues only a scan of the same subject.
type Subject struct {
	Namespace string
	Digest    uint64 // of the command and its key; the same on all nodes
}

// SubjectOf returns the subject of a command. SCAN has no key.
func SubjectOf(namespace, command string, key []byte) Subject {
	h := fnv.New64a()
	h.Write([]byte(command + " "))
	h.Write(key)
	return Subject{namespace, h.Sum64()}
}

// Cursor is the position of a SCAN, or of a scan of a key's elements.
type Cursor struct {
	Subject
	// SCAN is at Partition, one of so many Partitions.
	Partition, Partitions int
	Only                  Selection // the partitions with which it began; only its own node knows them
	From                  []byte    // must not change once the cursor is stored
}

type entry struct {
	Cursor
	id, owner uint64
	inQueue   *list.Element
	inOwner   *list.Element // nil once it was used
}

// queue holds entries from the oldest to the newest.
type queue struct {
	list.List
	bytes int
}

func (q *queue) push(e *entry) {
	e.inQueue = q.PushBack(e)
	q.bytes += overhead + len(e.From) + len(e.Only)
}

func (q *queue) remove(e *entry) {
	q.Remove(e.inQueue)
	q.bytes -= overhead + len(e.From) + len(e.Only)
}

// Table holds the cursors that a node has issued. An unfinished scan has one open cursor, however long it is. Its
// used cursors stay for a while, so that pages can be read again, but they never displace an open one. All methods
// may be called concurrently.
type Table struct {
	node  uint64
	bytes int
	mu    struct {
		sync.Mutex
		byID       map[uint64]*entry
		open, used queue
		byOwner    map[uint64]*list.List // the open cursors of each connection
	}
}

// New returns a node's empty table, which takes at most so many bytes.
func New(node uint64, bytes int) *Table {
	t := &Table{node: node, bytes: bytes}
	t.mu.byID, t.mu.byOwner = make(map[uint64]*entry), make(map[uint64]*list.List)
	return t
}

// Len returns the number of cursors.
func (t *Table) Len() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.mu.byID)
}

// Add stores a cursor and returns its id. owner is the connection that gets it, but any other may use it.
func (t *Table) Add(owner uint64, c Cursor) uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	e := &entry{Cursor: c, owner: owner}
	for e.id == 0 || t.mu.byID[e.id] != nil {
		e.id = (t.node&0xFF)<<randomBits | rand.Uint64N(1<<randomBits)
	}
	own := t.mu.byOwner[owner]
	if own == nil {
		own = list.New()
		t.mu.byOwner[owner] = own
	}
	t.mu.byID[e.id], e.inOwner = e, own.PushBack(e)
	for t.mu.open.push(e); t.mu.open.bytes > t.bytes-t.bytes/usedShare; {
		if own.Len() > 1+t.mu.open.Len()/ownerShare {
			t.dropOldestLocked(own)
		} else {
			t.dropOldestLocked(&t.mu.open.List)
		}
	}
	return e.id
}

// Use returns a cursor and marks it as used. It returns false if the subject has no such cursor here.
func (t *Table) Use(of Subject, id uint64) (Cursor, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	e := t.mu.byID[id]
	if e == nil || e.Subject != of {
		return Cursor{}, false
	}
	t.unlinkLocked(e)
	for t.mu.used.push(e); t.mu.used.bytes > t.bytes/usedShare; {
		t.dropOldestLocked(&t.mu.used.List)
	}
	return e.Cursor, true
}

func (t *Table) dropOldestLocked(of *list.List) {
	e := of.Front().Value.(*entry)
	t.unlinkLocked(e)
	delete(t.mu.byID, e.id)
}

func (t *Table) unlinkLocked(e *entry) {
	if e.inOwner == nil {
		t.mu.used.remove(e)
		return
	}
	t.mu.open.remove(e)
	own := t.mu.byOwner[e.owner]
	if own.Remove(e.inOwner); own.Len() == 0 {
		delete(t.mu.byOwner, e.owner)
	}
	e.inOwner = nil
}
