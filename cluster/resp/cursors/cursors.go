// Package cursors stores the positions of scans, for clients and scripts that expect a number as a cursor.
//
// An id has 46 bits, so that Lua prints all its digits:
//
//	bits    meaning
//	38..45  the lowest byte of the id of the node that stores the cursor
//	37      Cursor.Again; random in release 1.4.0
//	0..36   random, so that a lost cursor isn't taken for another one; a counter would repeat itself after a restart
package cursors

import (
	"container/list"
	"hash/fnv"
	"math/rand/v2"
	"sync"
)

const (
	nodeShift = 38
	againBit  = 1 << 37
	// overhead is the memory of a cursor without its text.
	overhead = 320
	// Used cursors get 1/usedShare of the table.
	usedShare = 8
	// Scans that have begun again keep their cursors while those take at most 1/againShare of the table.
	againShare = 2
	// In a full table, a connection with over 1/ownerShare of the cursors loses its own first.
	ownerShare = 64
)

// MayHave reports whether a node may have issued a cursor. That can hold for several nodes.
func MayHave(node, id uint64) bool { return id>>nodeShift == node&0xFF }

// BeganAgain returns Cursor.Again for the cursor with an id.
func BeganAgain(id uint64) bool { return id&againBit != 0 }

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
	// Again says that the scan has lost an earlier cursor. It is dropped last, or it might never reach its end.
	Again bool
}

type entry struct {
	Cursor
	id, owner uint64
	queue     *queue
	inQueue   *list.Element
	inOwner   *list.Element // nil unless it is in the queue open
}

func (e *entry) size() int { return overhead + len(e.From) + len(e.Only) }

// queue holds entries from the oldest to the newest.
type queue struct {
	list.List
	bytes int
}

func (q *queue) push(e *entry) {
	e.queue, e.inQueue = q, q.PushBack(e)
	q.bytes += e.size()
}

func (q *queue) remove(e *entry) {
	q.Remove(e.inQueue)
	q.bytes -= e.size()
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
		again      queue                 // the open cursors with Again
		byOwner    map[uint64]*list.List // the entries of open, by connection
	}
}

// New returns a node's empty table, which takes at most so many bytes, or one cursor.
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
		if e.id = (t.node&0xFF)<<nodeShift | rand.Uint64N(againBit); c.Again {
			e.id |= againBit
		}
	}
	t.makeRoomLocked(e)
	if t.mu.byID[e.id] = e; c.Again {
		t.mu.again.push(e)
		return e.id
	}
	own := t.mu.byOwner[owner]
	if own == nil {
		own = list.New()
		t.mu.byOwner[owner] = own
	}
	e.inOwner = own.PushBack(e)
	t.mu.open.push(e)
	return e.id
}

// makeRoomLocked drops open cursors until a new one fits, or none is left.
func (t *Table) makeRoomLocked(e *entry) {
	open, again := &t.mu.open, &t.mu.again
	for open.Len()+again.Len() > 0 && open.bytes+again.bytes+e.size() > t.bytes-t.bytes/usedShare {
		switch own := t.mu.byOwner[e.owner]; {
		case open.Len() == 0 || again.bytes > t.bytes/againShare:
			t.dropOldestLocked(&again.List)
		case own != nil && own.Len() > open.Len()/ownerShare:
			t.dropOldestLocked(own)
		default:
			t.dropOldestLocked(&open.List)
		}
	}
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
	if e.queue.remove(e); e.inOwner == nil {
		return
	}
	own := t.mu.byOwner[e.owner]
	if own.Remove(e.inOwner); own.Len() == 0 {
		delete(t.mu.byOwner, e.owner)
	}
	e.inOwner = nil
}
