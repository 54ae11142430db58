package resp

import (
	"sync"
	"sync/atomic"

	"github.com/zankv/zankv/cluster/command"
)

// tracked is the table of the keys that clients of this node keep in their caches. A key leaves it
// when the key changes, and its clients are told.
//
// The table has only keys of partitions that this node leads, because it learns of their changes
// before any client can read them. A client that reads another key is told at once that the key may
// have changed.
type tracked struct {
	recent recentChanges

	active atomic.Int64 // number of tracking clients; without one, changes cost nothing
	mu     struct {
		sync.Mutex
		clients map[uint64]*conn
		keys    map[trackedKey]map[uint64]struct{} // the ids may be those of closed connections
		bytes   int
	}
}

type trackedKey struct{ namespace, key string }

const (
	mostTracked  = 64 << 20 // bytes of the table; beyond that, keys are dropped and their clients told
	trackedBytes = 128      // what a key costs beyond its name, for each client
)

// join makes a connection one that can be told of changes.
func (t *tracked) join(c *conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.mu.clients == nil {
		t.mu.clients, t.mu.keys = make(map[uint64]*conn), make(map[trackedKey]map[uint64]struct{})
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

func (t *tracked) add(c *conn, k trackedKey) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.mu.keys[k] == nil {
		t.mu.keys[k] = make(map[uint64]struct{})
	}
	if _, ok := t.mu.keys[k][c.session.id]; !ok {
		t.mu.keys[k][c.session.id] = struct{}{}
		t.mu.bytes += len(k.key) + trackedBytes
	}
	for other := range t.mu.keys {
		if t.mu.bytes <= mostTracked {
			break
		}
		t.dropLocked(other, nil)
	}
}

func (t *tracked) has(c *conn, k trackedKey) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	_, ok := t.mu.keys[k][c.session.id]
	return ok
}

// dropLocked removes a key and tells the clients that track it. A client that made all of the key's changes
// itself isn't told, and goes on tracking the key.
func (t *tracked) dropLocked(k trackedKey, own ownChanges) {
	for id := range t.mu.keys[k] {
		if own.all(id, k.key) {
			continue
		}
		if c := t.mu.clients[id]; c != nil {
			c.invalidate([]string{k.key}, true)
		}
		t.mu.bytes -= len(k.key) + trackedBytes
		delete(t.mu.keys[k], id)
	}
	if len(t.mu.keys[k]) == 0 {
		delete(t.mu.keys, k)
	}
}

// dropAll removes all keys of a namespace.
func (t *tracked) dropAll(namespace string) {
	if t.active.Load() == 0 {
		return
	}
	t.recent.note(nil)
	t.mu.Lock()
	defer t.mu.Unlock()
	for k := range t.mu.keys {
		if k.namespace == namespace {
			t.dropLocked(k, nil)
		}
	}
}

// KeysChanged tells the server that keys of a partition on this node change. The partition calls it
// before clients can read the new values, so that nobody reads one before it is told, and again
// after that, for clients that read the old value in between. Nil stands for all keys.
//
// Each key is there once for each change. writers has the changes whose clients want no word of them.
func (s *Server) KeysChanged(namespace string, keys [][]byte, writers []command.Writer) {
	if s.tracked.active.Load() == 0 {
		return
	}
	if keys == nil {
		s.tracked.dropAll(namespace)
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
	for _, key := range keys {
		if k := (trackedKey{namespace, string(key)}); s.tracked.mu.keys[k] != nil {
			s.tracked.dropLocked(k, own)
		}
	}
}

// tracking is the state of CLIENT TRACKING on a connection.
type tracking struct {
	mode    atomic.Pointer[trackingMode] // nil if it is off; any goroutine may read it
	caching bool                         // CLIENT CACHING, for the next command or transaction
	reads   []trackedKey                 // keys whose replies may not be written yet
	// redirectedTo says that another client has named this one in REDIRECT.
	redirectedTo atomic.Bool
}

// broadcasts reports whether the client hears of all changes. Any goroutine may call it.
func (t *tracking) broadcasts() bool {
	m := t.mode.Load()
	return m != nil && m.bcast
}

// noteRead adds keys that a command reads to the table, if the client wants that. It is called before
// the command runs.
func (c *conn) noteRead(ns *Namespace, spec *command.Spec, args [][]byte) {
	t, mode := &c.tracking, c.tracking.mode.Load()
	if mode == nil || mode.bcast || spec.Flags&(command.ReadOnly|command.Scripted) == 0 || mode.optIn && !t.caching || mode.optOut && t.caching {
		return
	}
	for _, i := range spec.KeyPositions(nil, args) {
		k := trackedKey{ns.Name, string(args[i])}
		if exec := c.srv.backend.Executor(ns, ns.partition(args[i])); exec != nil && exec.Leading() {
			c.srv.tracked.add(c, k)
		}
		t.reads = append(t.reads, k)
	}
}

// putInvalidations tells the client which keys have changed. This comes before the replies that aren't
// written yet, because they may already show the effects of the changes.
func (c *conn) putInvalidations() {
	if c.tx.answering {
		return
	}
	if b := c.pushes.takeFirst(); len(b) > 0 {
		c.out.write(b)
		c.pushes.wrote(len(b))
	}
}

// repeatInvalidations tells the client again about those keys whose values are in the replies: it will
// put them into its cache. Call it after putInvalidations, when all replies are ready.
func (c *conn) repeatInvalidations() {
	mode := c.tracking.mode.Load()
	for _, k := range c.tracking.reads {
		switch {
		case mode == nil || c.srv.tracked.has(c, k):
		case mode.redirect == nil || mode.redirect == c:
			c.out.buf = append(c.out.buf, mode.invalidation(c, []string{k.key})...)
		default:
			c.invalidate([]string{k.key}, false)
		}
	}
	c.tracking.reads = c.tracking.reads[:0]
}

// endCaching ends the effect of CLIENT CACHING after the next command, or after a transaction.
func (c *conn) endCaching(args [][]byte) {
	if c.tracking.caching && !c.tx.open() && !isWord(args[0], "client") {
		c.tracking.caching = false
	}
}
