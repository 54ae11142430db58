// Package engine defines the ordered key-value engine that stores a partition's state: its
// interface, and the batch of changes that every implementation accepts.
//
// An engine has no log of its own; the raft log restores everything that a crash loses. Every
// implementation gives these guarantees, and enginetest checks them:
//
//  1. Every reader sees a batch whole or not at all, and sees batches in the order of the writes.
//  2. After a crash an engine holds a prefix of the batches written. The prefix includes at least
//     everything before the last Flush that returned nil.
//  3. A checkpoint holds a prefix too. It includes at least every Write that returned before
//     Checkpoint was called.
//  4. An iterator or a snapshot shows one state for as long as it is open, whatever is written
//     meanwhile.
//  5. After a disk error no later Write succeeds until the engine is opened again.
//
// Concurrency: see Engine. Commit point: the return of Flush.
package engine

// Reader reads one consistent state.
type Reader interface {
	// Get appends the value of key to dst and returns it. If key doesn't exist, ok is false and dst
	// is returned unchanged.
	Get(dst, key []byte) (value []byte, ok bool, err error)
	// NewIterator iterates over lower ≤ key < upper. An empty bound is open. The bounds are copied.
	// The caller closes the iterator.
	NewIterator(lower, upper []byte) (Iterator, error)
}

// Snapshot reads the state at one moment, until it is closed. Several goroutines may use it at
// once.
type Snapshot interface {
	Reader
	Close()
}

// Sweeper is a Snapshot of an engine with a cache.
type Sweeper interface {
	// Sweep says that the snapshot's next iterators read much, and only once. They add nothing to the
	// cache, which keeps what other readers need. Call it before anything else.
	Sweep()
}

// Iterator iterates over keys in byte order. It starts unpositioned. Key and Value are valid until
// the next move, so copy them to keep them. When Valid is false, Err tells a failure from the end.
// An Iterator is for one goroutine.
type Iterator interface {
	First() bool
	Last() bool
	// SeekGE moves to the first key ≥ key, SeekLT to the last key < key.
	SeekGE(key []byte) bool
	SeekLT(key []byte) bool
	Next() bool
	Prev() bool
	// Skip passes over up to n keys, starting with the current one, and returns their number. It
	// does the same as n calls of Next (for a negative n, of Prev), but faster. If to isn't empty,
	// Skip stops at the first key ≥ to (backward: ≤ to). That has happened if the result is less
	// than n and the iterator is still valid.
	Skip(n int64, to []byte) int64
	Valid() bool
	Key() []byte
	Value() []byte
	Err() error
	Close()
}

// Engine is one open database. Several goroutines may call its methods at once, but only one may
// call Write.
type Engine interface {
	Reader
	NewSnapshot() Snapshot
	// Write applies a batch atomically and in order. The changes are visible when Write returns and
	// durable after a later Flush. The caller may reuse the batch at once. An empty batch does
	// nothing.
	Write(*Batch) error
	// Flush makes everything written before the call durable.
	Flush() error
	// Checkpoint writes a durable copy of the current state to dir, which can be opened as a
	// database of its own. dir must not exist and must be on the engine's file system. The copy
	// holds at least everything written before the call, and this becomes durable in the engine,
	// too. After an error dir doesn't exist.
	Checkpoint(dir string) error
	Metrics() Metrics
	// Size estimates the bytes that the rows with lower ≤ key < upper take. Neither bound may be
	// empty. Rows in files count as compressed, in whole blocks, and even if they were deleted since.
	// Rows in memory count with their lengths. Size reads no rows from disk.
	Size(lower, upper []byte) (uint64, error)
	// Close waits for running calls and releases the engine without flushing. While iterators or
	// snapshots are open it returns ErrInUse, and the engine stays open.
	Close() error
}

// Metrics holds sizes in bytes, and counts, at one moment. Figures that an implementation doesn't
// have are zero.
type Metrics struct {
	DiskBytes        uint64
	MemtableBytes    uint64
	EstimatedKeys    uint64
	PendingCompact   uint64 // bytes that compaction has yet to rewrite
	WriteStopped     bool
	RunningCompact   uint64
	RunningFlushes   uint64
	BlockCacheBytes  uint64 // of the shared cache, for all databases together
	LevelFiles       []uint64
	BackgroundErrors uint64
	// DeletionPending says that a snapshot still sees a deleted range, or that the engine is about to drop the
	// range's files. A compaction would only rewrite or read them.
	DeletionPending bool
}
