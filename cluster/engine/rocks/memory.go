package rocks

// #include <malloc.h>
import "C"

import (
	"context"
	"runtime"
	"sync"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cluster/memory"
)

// Within returns the options that keep RocksDB within its parts of the memory, and within some file
// descriptors. largestValue is the most bytes that a client may store in one row.
func Within(p memory.Parts, descriptors, largestValue int) SharedOptions {
	o := SharedOptions{
		BlockCacheBytes: uint64(p.BlockCache), TableBytes: uint64(p.Tables), GatheredBytes: uint64(p.Gathered),
		MemtableBytes: min(uint64(p.Memtables/2), usualMemtables), MostMemtableBytes: uint64(p.Memtables),
		MissesAtOnce: min(max(descriptors/4, 2), usualMisses),
	}
	if p.Limit.Bytes != 0 {
		const perThread = 512 << 20 // a compaction holds a block of each input, and a block may be a large value
		o.CompactionThreads = min(usualCompactionThreads(), int(max(1, p.Limit.Bytes/perThread)))
		const perRead = 256 << 20 // a read holds a block, its compressed form and a copy of its value
		o.ReadsAtOnce = int(max(2, p.Limit.Bytes/perRead))
		const valuesPerMiss = 4 // a reader holds only the first two of them
		perMiss := valuesPerMiss * max(largestValue, largeRead)
		o.MissesAtOnce = min(o.MissesAtOnce, max(o.ReadsAtOnce, int(p.Limit.Bytes)/perMiss))
	}
	o.OpenFiles = max(descriptors-o.MissesAtOnce, 0)
	return o
}

// usualCompactionThreads is half of the processors. GOMAXPROCS follows a container's CPU limit.
func usualCompactionThreads() int { return max(1, min(runtime.NumCPU(), runtime.GOMAXPROCS(0))/2) }

// KeepMallocSmall makes malloc free large blocks at once, at some cost in CPU time. Otherwise each of its
// arenas keeps up to 64 MiB after a few large values, which TrimMalloc doesn't return.
func KeepMallocSmall() {
	C.mallopt(C.M_MMAP_THRESHOLD, 128<<10)
	C.mallopt(C.M_TRIM_THRESHOLD, 2<<20)
}

// TrimMalloc gives the free memory of malloc's arenas back to the system.
func TrimMalloc() { C.malloc_trim(0) }

// Use returns the memory that all databases use, in the parts that Within reads.
func (s *Shared) Use() memory.Parts {
	use := memory.Parts{
		BlockCache: int64(s.BlockCacheBytes()), Tables: s.tables.Load(),
		Memtables: int64(s.MemtableBytes()) + s.retired.Load(),
	}
	for size := range pileSizes {
		use.Gathered += s.piles[size].Load() * int64(pileSizes[size].bytes)
	}
	return use
}

// memtableStep is how many bytes a database writes between two looks at the memtables of all.
const memtableStep = 1 << 20

// keepMemtables makes a writer wait for a flush while the memtables of all databases are too large.
// RocksDB's own stall for this would wait forever if quiet databases hold the memory, because only a
// write starts a flush.
func (e *Engine) keepMemtables(written int) error {
	most := e.shared.options.MostMemtableBytes
	if most == 0 || e.unchecked.Add(int64(written)) < memtableStep {
		return nil
	}
	e.unchecked.Store(0)
	if e.shared.MemtableBytes() < most {
		return nil
	}
	return e.flushEntered()
}

// Run keeps the indexes and filters of the open files within TableBytes, adapts the options of large
// databases, ages the measurements of reads, and runs the disk's budget, until ctx ends.
func (s *Shared) Run(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	if disk := s.options.Disk; disk != nil {
		running.Go(func() { disk.Run(ctx, &upkeep{Shared: s}) })
	}
	for wait.For(ctx, 2*time.Second) == nil {
		s.tendThreads()
		s.tendTables()
		s.tendLarge(largeFrom)
		s.latency.tick(time.Now())
		s.largeRows.Add(-1)
	}
}

// tableOption names the options of table files.
const tableOption = "block_based_table_factory"

// cachedTables makes RocksDB read the indexes and filters of files that it opens later through the block
// cache. New files have them in small blocks, so that a miss is cheap.
const cachedTables = "{cache_index_and_filter_blocks=true;index_type=kTwoLevelIndexSearch;partition_filters=true}"

// tendTables measures the indexes and filters. Reads are fastest with them outside the block cache. When
// they take half of TableBytes there, further ones go into the cache, which grows by the other half.
func (s *Shared) tendTables() {
	total, half := uint64(0), s.options.TableBytes/2
	s.each(func(e *Engine) { total += e.property("estimate-table-readers-mem") })
	s.tables.Store(int64(total))
	s.beyond.Lock()
	if total > half && s.beyond.tables != half {
		s.beyond.tables = half
		s.resizeCacheLocked()
	}
	cached := s.beyond.tables != 0
	s.beyond.Unlock()
	s.each(func(e *Engine) {
		if cached && !e.tablesCached.Load() { // a full disk refuses the options' file; try again next time
			e.tablesCached.Store(e.db.SetOptions([]string{tableOption}, []string{cachedTables}) == nil)
		}
	})
}

func (s *Shared) resizeCacheLocked() {
	s.cache.SetCapacity(s.options.BlockCacheBytes + s.beyond.tables + s.beyond.loan)
}

// Borrowed implements memory.Borrower for the block cache.
func (s *Shared) Borrowed() int64 {
	s.beyond.Lock()
	defer s.beyond.Unlock()
	return max(int64(s.BlockCacheBytes())-int64(s.options.BlockCacheBytes+s.beyond.tables), 0)
}

// Lend implements memory.Borrower for the block cache.
func (s *Shared) Lend(bytes int64) {
	repays := bytes < s.Borrowed()
	s.beyond.Lock()
	s.beyond.loan = uint64(bytes)
	s.resizeCacheLocked()
	s.beyond.Unlock()
	if repays {
		TrimMalloc()
	}
}
