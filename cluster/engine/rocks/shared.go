package rocks

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/linxGnu/grocksdb"

	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/engine/iobudget"
)

// SharedOptions configure the resources that all databases of a node share. The zero value suits a
// small node.
type SharedOptions struct {
	// BlockCacheBytes bounds the cache of uncompressed blocks; 128 MiB if zero.
	BlockCacheBytes uint64
	// MemtableBytes is the budget for the memtables of all databases together; 256 MiB if zero.
	// Above it, a database flushes when it is written to. The limit is soft: writes don't wait for
	// those flushes until RocksDB slows them down because of a backlog.
	MemtableBytes uint64
	// MostMemtableBytes is the size of all memtables at which a writer waits for its database's flush;
	// unlimited if zero.
	MostMemtableBytes uint64
	// TableBytes bounds the indexes and filters of open files while Run runs; unlimited if zero.
	TableBytes uint64
	// GatheredBytes bounds the piles of all databases (gather.go); 64 MiB if zero, and at most.
	GatheredBytes uint64
	// FlushThreads and CompactionThreads serve all databases together. Zero means 1 flush thread,
	// and compaction threads for half the processors. RocksDB has one pool per process, sized by
	// the largest numbers of all Shared.
	FlushThreads, CompactionThreads int
	// ReadsAtOnce bounds the reads that may load a large block at the same time (gate.go); unlimited if zero.
	ReadsAtOnce int
	// MissesAtOnce bounds the reads that wait for a slow disk; 128 if zero. Each takes a thread and a descriptor.
	MissesAtOnce int
	// OpenFiles is the number of open table files that large databases share, beyond 256 of their own.
	OpenFiles int
	// WriteBytesPerSecond limits the writes of flushes and compactions; unlimited if zero.
	WriteBytesPerSecond uint64
	// Disk paces reads, flushes and compactions. Run runs it. It may be nil.
	Disk *iobudget.Budget
}

const usualMemtables, usualGathered = 256 << 20, 64 << 20

const usualMisses = 128

func (o *SharedOptions) complete() {
	o.MissesAtOnce = cmp.Or(o.MissesAtOnce, usualMisses)
	o.BlockCacheBytes = cmp.Or(o.BlockCacheBytes, 128<<20)
	o.MemtableBytes = cmp.Or(o.MemtableBytes, usualMemtables)
	if o.GatheredBytes == 0 || o.GatheredBytes > usualGathered {
		o.GatheredBytes = usualGathered
	}
	o.FlushThreads = cmp.Or(o.FlushThreads, 1)
	if o.CompactionThreads == 0 {
		o.CompactionThreads = usualCompactionThreads()
	}
}

// Shared holds the resources that all databases of a node share: the block cache, the memtable
// budget, the background threads and the rate limiter. Create one per node before its databases,
// and close it after them.
type Shared struct {
	options SharedOptions
	cache   *grocksdb.Cache
	env     *grocksdb.Env
	limiter *grocksdb.RateLimiter
	budget  *grocksdb.WriteBufferManager
	piles   [len(pileSizes)]atomic.Int64 // in use (gather.go)
	loads   atomic.Int64                 // bulk loads (bulk.go)
	layered atomic.Int64                 // bytes in their layers
	retired atomic.Int64                 // bytes in layers that only views keep (bulk_hold.go)

	// A read that passes both gates passes misses first.
	misses, reads gate
	readers       readers
	latency       latency
	largeRows     atomic.Int64 // positive for some ticks after a large row

	tables atomic.Int64 // bytes of indexes and filters outside the cache, at the last look

	// beyond is what the cache may take beyond BlockCacheBytes.
	beyond struct {
		sync.Mutex
		tables uint64 // not 0 once further indexes and filters go into the cache
		loan   uint64
	}

	mu struct {
		sync.Mutex
		open    int              // number of open databases
		engines map[*Engine]bool // those of them that are ready
		closed  bool
		files   int // the sum of their sharedFiles
		// native has RocksDB's form of the Options in use. To build that takes a tenth of an open's
		// processor time.
		native map[Options]*grocksdb.Options
	}
}

// NewShared allocates the shared resources.
func NewShared(options SharedOptions) *Shared {
	options.complete()
	s := &Shared{
		options: options,
		cache:   grocksdb.NewLRUCache(options.BlockCacheBytes),
		env:     grocksdb.NewDefaultEnv(),
		budget:  grocksdb.NewWriteBufferManager(int(options.MemtableBytes), false),
	}
	s.misses.limit(options.MissesAtOnce)
	s.reads.limit(options.ReadsAtOnce)
	s.mu.native, s.mu.engines = make(map[Options]*grocksdb.Options), make(map[*Engine]bool)
	if n := options.FlushThreads; n > s.env.GetHighPriorityBackgroundThreads() {
		s.env.SetHighPriorityBackgroundThreads(n)
	}
	if n := options.CompactionThreads; n > s.env.GetLowPriorityBackgroundThreads() {
		s.env.SetLowPriorityBackgroundThreads(n)
	}
	const refillMicroseconds, fairness = 10_000, 10
	s.limiter = grocksdb.NewRateLimiter(int64(options.mostWritten()), refillMicroseconds, fairness)
	return s
}

// MemtableBytes returns the memory that the memtables of all databases use, and the layers that stand in for them.
func (s *Shared) MemtableBytes() uint64 {
	return uint64(s.budget.MemoryUsage()) + uint64(s.layered.Load())
}

// BlockCacheBytes returns the memory that the block cache uses.
func (s *Shared) BlockCacheBytes() uint64 { return s.cache.GetUsage() }

func (s *Shared) acquire() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.closed {
		return fmt.Errorf("engine/rocks: the shared resources were closed: %w", engine.ErrClosed)
	}
	s.mu.open++
	return nil
}

// native returns a copy of RocksDB's form of the options. The caller destroys it.
func (s *Shared) native(o Options) (*grocksdb.Options, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.native[o] == nil {
		native, err := nativeOptions(o, s)
		if err != nil {
			return nil, err
		}
		s.mu.native[o] = native
	}
	return s.mu.native[o].Clone(), nil
}

// ready shows an open database to Run.
func (s *Shared) ready(e *Engine) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.engines[e] = true
}

// each calls do for each database that is ready. The database stays open meanwhile.
func (s *Shared) each(do func(*Engine)) {
	s.mu.Lock()
	engines := slices.Collect(maps.Keys(s.mu.engines))
	s.mu.Unlock()
	for _, e := range engines {
		if e.enter() == nil {
			do(e)
			e.leave()
		}
	}
}

func (s *Shared) release(e *Engine) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.mu.engines, e)
	s.mu.open--
	s.mu.files -= e.sharedFiles
}

// Close frees the shared resources. It returns ErrInUse while a database is open.
func (s *Shared) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.closed {
		return engine.ErrClosed
	}
	if s.mu.open > 0 {
		return fmt.Errorf("engine/rocks: close what is shared: %w: %d databases are open", engine.ErrInUse, s.mu.open)
	}
	s.mu.closed = true
	for _, native := range s.mu.native {
		native.Destroy()
	}
	s.limiter.Destroy()
	s.readers.close()
	s.budget.Destroy()
	s.cache.Destroy()
	s.env.Destroy()
	return nil
}
