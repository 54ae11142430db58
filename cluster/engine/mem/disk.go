package mem

import (
	"bytes"
	"math/rand/v2"
	"runtime"
	"sync"
	"time"

	"github.com/zankv/zankv/cluster/engine"
)

// Disk makes engines behave as if their rows lay on a slow disk, behind a cache. A row is cached once it was
// written or read. Each row misses by itself, but a walk reads ahead. Absent rows never miss, as with a
// perfect filter. Set the fields before the first use.
type Disk struct {
	// Read is the time of a miss in Get or an iterator, and Load that of Engine.Load. A virtual clock stands still
	// while somebody waits for a lock, so Read must be 0 where stores are closed while they are read.
	Read, Load time.Duration
	// Chance is the probability that the cache has dropped a row since its last use. Seed makes the draws.
	Chance float64
	Seed   uint64
	// Unnoticed is the number of reads after Forget that it takes until the engine reports a slow disk.
	Unnoticed int

	mu struct {
		sync.Mutex
		cached map[string]bool
		random *rand.Rand
		reads  int
		slowAt int // a value of reads
	}
}

// Forget empties the cache.
func (d *Disk) Forget() {
	d.mu.Lock()
	defer d.mu.Unlock()
	clear(d.mu.cached)
	d.mu.slowAt = d.mu.reads + d.Unnoticed
}

func (d *Disk) noticed() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.mu.reads >= d.mu.slowAt
}

// Reads counts the reads from the disk.
func (d *Disk) Reads() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.mu.reads
}

// lacks reports whether a read of n misses. Both may be nil.
func (d *Disk) lacks(n *node) bool {
	if d == nil || n == nil {
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.mu.random == nil {
		d.mu.random = rand.New(rand.NewPCG(d.Seed, 0))
	}
	if d.mu.random.Float64() < d.Chance {
		delete(d.mu.cached, string(n.key))
	}
	return !d.mu.cached[string(n.key)]
}

func (d *Disk) cache(key []byte) {
	if d == nil {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.mu.cached == nil {
		d.mu.cached = map[string]bool{}
	}
	d.mu.cached[string(key)] = true
}

// load waits, and caches the rows of a miss.
func (d *Disk) load(root *node, m *engine.Miss, delay time.Duration) {
	d.mu.Lock()
	d.mu.reads++
	d.mu.Unlock()
	time.Sleep(delay)
	runtime.Gosched() // others get in between, even without a delay
	if !m.Walk {
		d.cache(m.Key)
		return
	}
	it := &iterator{root: root, lower: m.Lower, upper: m.Upper}
	first, next := it.First, it.Next
	if m.Reverse {
		first, next = it.Last, it.Prev
	}
	if first() {
		d.cache(it.Key())
	}
	for left := m.Ahead(); left > 0 && next(); left -= len(it.Key()) + len(it.Value()) {
		d.cache(it.Key())
	}
}

var _ engine.Cacher = (*Engine)(nil)

// Slow implements engine.Cacher. It is true with Options.Disk, except for its Unnoticed reads.
func (e *Engine) Slow() bool { return e.options.Disk != nil && e.options.Disk.noticed() }

// Load implements engine.Cacher. It returns the row as of its beginning.
func (e *Engine) Load(m *engine.Miss) ([]byte, bool, error) {
	root, err := e.current()
	if d := e.options.Disk; d != nil {
		d.load(root, m, d.Load)
	}
	if err != nil || m.Walk {
		return nil, false, err
	}
	return get(root, nil, nil, m.Key)
}

// Cached implements engine.Cacher.
func (e *Engine) Cached() engine.Reader { return cachedReader{e} }

type cachedReader struct{ e *Engine }

func (r cachedReader) Get(dst, key []byte) ([]byte, bool, error) {
	root, err := r.e.current()
	switch {
	case err != nil:
		return dst, false, err
	case r.e.options.Disk.lacks(root.get(key)):
		return dst, false, &engine.Miss{Key: bytes.Clone(key)}
	}
	return get(root, nil, dst, key)
}

func (r cachedReader) NewIterator(lower, upper []byte) (engine.Iterator, error) {
	it, err := r.e.NewIterator(lower, upper)
	if err == nil {
		it.(*iterator).cached = true
	}
	return it, err
}
