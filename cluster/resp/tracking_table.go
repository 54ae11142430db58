package resp

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/zankv/zankv/cluster/command"
)

// tracked is the table of the keys that clients of this node keep in their caches. A key leaves it
// when this node's replica applies a change of the key, and its clients are told.
type tracked struct {
	recent recentChanges
	most   int // bytes of the table; beyond that, keys are dropped and their clients told

	active atomic.Int64 // number of tracking clients; without one, changes cost nothing
	mu     struct {
		sync.Mutex
		clients map[uint64]*conn
		keys    map[partitionName]map[string]trackers
		entries uint64 // the number of the latest entry
		bytes   int
	}
}

// trackers has the number of each client's entry for one key, by the client's id. The ids may be
// those of closed connections.
type trackers map[uint64]uint64

// trackedBytes is what a key costs beyond its name, for each client.
const trackedBytes = 128

// join makes a connection one that can be told of changes.
func (t *tracked) join(c *conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.mu.clients == nil {
		t.mu.clients, t.mu.keys = make(map[uint64]*conn), make(map[partitionName]map[string]trackers)
	}
	t.mu.clients[c.session.id] = c
	t.active.Store(int64(len(t.mu.clients)))
}

func (t *tracked) leave(c *conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.mu.clients, c.session.id)
	t.active.Store(int64(len(t.mu.clients)))
	if len(t.mu.clients) == 0 {
		t.mu.clients, t.mu.keys, t.mu.bytes = nil, nil, 0
	}
}

// add returns the number of the client's entry for a key, and makes the entry if needed. A key that
// is dropped and added again gets another number.
func (t *tracked) add(c *conn, at partitionName, key string) (entry uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if entry = t.mu.keys[at][key][c.session.id]; entry != 0 {
		return entry
	}
	if t.mu.keys[at] == nil {
		t.mu.keys[at] = make(map[string]trackers)
	}
	if t.mu.keys[at][key] == nil {
		t.mu.keys[at][key] = make(trackers)
	}
	t.mu.entries++
	t.mu.keys[at][key][c.session.id] = t.mu.entries
	t.mu.bytes += len(key) + trackedBytes
	t.shrinkLocked()
	return t.mu.entries
}

// shrinkLocked drops arbitrary keys until the table is within its bound.
func (t *tracked) shrinkLocked() {
	for at, keys := range t.mu.keys {
		for key := range keys {
			if t.mu.bytes <= t.most {
				return
			}
			t.dropLocked(at, key, nil)
		}
	}
}

// has reports whether a key has been tracked without a break since before a read.
func (t *tracked) has(c *conn, k trackedRead) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return k.entry != 0 && t.mu.keys[k.at][k.key][c.session.id] == k.entry
}

// partitions returns the partitions that have keys in the table.
func (t *tracked) partitions() []partitionName {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Collect(maps.Keys(t.mu.keys))
}

// dropLocked removes a key and tells the clients that track it. A client that made all of the key's
// changes itself isn't told, and goes on tracking the key.
func (t *tracked) dropLocked(at partitionName, key string, own ownChanges) {
	keys := t.mu.keys[at]
	for id := range keys[key] {
		if own.all(id, key) {
			continue
		}
		if c := t.mu.clients[id]; c != nil {
			c.invalidate([]string{key}, true)
		}
		t.mu.bytes -= len(key) + trackedBytes
		delete(keys[key], id)
	}
	if len(keys[key]) == 0 {
		delete(keys, key)
	}
	if len(keys) == 0 {
		delete(t.mu.keys, at)
	}
}

// dropAll removes all keys of a partition.
func (t *tracked) dropAll(at partitionName) {
	if t.active.Load() == 0 {
		return
	}
	t.recent.note(nil)
	t.mu.Lock()
	defer t.mu.Unlock()
	for key := range t.mu.keys[at] {
		t.dropLocked(at, key, nil)
	}
}

// Tracks reports whether a client of this node may have a key of a partition in its cache. Clients
// in BCAST mode don't count.
func (s *Server) Tracks(namespace string, partition int) bool {
	if s.tracked.active.Load() == 0 {
		return false
	}
	s.tracked.mu.Lock()
	defer s.tracked.mu.Unlock()
	return s.tracked.mu.keys[partitionName{namespace, partition}] != nil
}

// KeysChanged tells the server that keys of a replica on this node change. The replica calls it
// before clients can read the new values, so that nobody reads one before it is told, and again
// after that, for clients that read the old value in between. Nil stands for all keys.
//
// Each key is there once for each change. writers has the changes whose clients want no word of
// them.
func (s *Server) KeysChanged(namespace string, partition int, keys [][]byte, writers []command.Writer) {
	if s.tracked.active.Load() == 0 {
		return
	}
	at := partitionName{namespace, partition}
	if keys == nil {
		s.tracked.dropAll(at)
		return
	}
	s.tracked.recent.note(keys)
	var own ownChanges
	if len(writers) > 0 {
		own = make(ownChanges)
		for _, key := range keys {
			own.changed(key)
		}
		own.by(writers)
	}
	s.tracked.mu.Lock()
	defer s.tracked.mu.Unlock()
	ofPartition := s.tracked.mu.keys[at]
	for _, key := range keys {
		if ofPartition[string(key)] != nil {
			s.tracked.dropLocked(at, string(key), own)
		}
	}
}
