// Package rocks is the engine over RocksDB. It is the only package that imports grocksdb.
//
// All writes bypass RocksDB's own log and go into one column family. So after a crash the database
// holds exactly what its flushes wrote. RocksDB flushes memtables in the order in which they were
// filled, so that is a prefix of the batches. Small batches reach RocksDB together, and sorted
// (gather.go). A bulk load passes the memtable by, and keeps that prefix (bulk.go). The files
// within a deleted range are dropped without a compaction (drop.go).
//
// Invariants, in addition to the engine's own:
//
//  1. No call reaches RocksDB after Close. Close itself reaches RocksDB only when no call runs and
//     no view is open. Otherwise RocksDB would abort the process or read freed memory.
//  2. C keeps no pointer to Go's memory after a call. An object that C allocated is freed when its
//     Go owner is closed.
//  3. After the first background error or failed Flush, every Write, Flush and Checkpoint returns
//     that error until the database is opened again. Nothing is resumed.
//
// Concurrency: as engine.Engine says. A get, a batch and an iterator's step each take one call into
// C, unless they miss the caches of a slow disk (read.go).
//
// Crash safety: the commit point is the return of Flush, which waits until the table file and the
// manifest are synced.
package rocks

// #cgo LDFLAGS: -lrocksdb
// #cgo noescape zankv_write
// #cgo nocallback zankv_write
// #include "shim.h"
import "C"

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"unsafe"

	"github.com/linxGnu/grocksdb"

	"github.com/zankv/zankv/cdc/base/durable"
	"github.com/zankv/zankv/cluster/engine"
)

// Engine is an open RocksDB database. It implements engine.Engine.
type Engine struct {
	dir    string
	shared *Shared
	db     *grocksdb.DB
	opts   *grocksdb.Options
	flush  *grocksdb.FlushOptions

	c      *C.rocksdb_t
	health *C.zankv_health
	read   readOptions
	write  *C.rocksdb_writeoptions_t

	gathered          gathered
	bulk              *bulkLoader
	dropper           *fileDropper
	getOdds, packOdds missOdds
	unchecked         atomic.Int64 // bytes written since keepMemtables looked
	memtableBytes     uint64       // while the database isn't large
	sizesItself       bool         // the options name no size for the memtables
	sharedFiles       int          // its part of SharedOptions.OpenFiles

	// Shared.Run changes these.
	tablesCached atomic.Bool
	fileBytes    atomic.Uint64
	large        bool
	plain        bool // level 0 is not compressed

	views  atomic.Int64           // open iterators and snapshots
	failed atomic.Pointer[broken] // the first error of a Write or Flush; final
	damage atomic.Pointer[broken] // the first engine.ErrCorrupt

	// Every call holds life shared. Close holds it exclusively.
	life struct {
		sync.RWMutex
		closed bool
	}
}

type broken struct{ err error }

var _ engine.Engine = (*Engine)(nil)

// Library returns the version of the loaded RocksDB, such as "10.10.1, release build". It is always
// a release build: the RocksDB project releases no others, and the function that returns the
// version exists only in its releases.
func Library() string {
	v := int(C.zankv_version())
	return fmt.Sprintf("%d.%d.%d, release build", v>>16, v>>8&0xff, v&0xff)
}

// Open opens the database in dir and creates it if necessary. The caller closes shared after the
// engine.
func Open(dir string, shared *Shared, options Options) (*Engine, error) {
	if err := shared.acquire(); err != nil {
		return nil, err
	}
	e := &Engine{dir: dir, shared: shared, sizesItself: options.MemtableBytes == 0}
	options.complete()
	e.memtableBytes, e.bulk, e.dropper = options.MemtableBytes, newBulkLoader(e), &fileDropper{e: e}
	e.fileBytes.Store(leastFile)
	if err := e.open(options); err != nil {
		shared.release(e)
		return nil, failure("open", dir, err)
	}
	shared.ready(e)
	return e, nil
}

func (e *Engine) open(options Options) error {
	if err := durable.MkdirAll(e.dir); err != nil {
		return err
	}
	_, err := os.Stat(filepath.Join(e.dir, "CURRENT"))
	isNew := errors.Is(err, os.ErrNotExist)
	if isNew {
		if err := checkNew(e.dir); err != nil {
			return err
		}
	}
	if e.opts, err = e.shared.native(options); err != nil {
		return err
	}
	e.opts.SetMaxOpenFiles(cmp.Or(options.OpenFiles, e.shared.allowFiles(e)))
	e.health = C.zankv_health_watch((*C.rocksdb_options_t)(pointer(e.opts)))
	db, err := grocksdb.OpenDb(e.opts, e.dir)
	if err == nil {
		if isNew { // RocksDB syncs its files but not the entry of their directory
			err = errors.Join(syncPath(e.dir), syncPath(filepath.Dir(e.dir)))
		} else {
			err = removeUnfinishedTables(e.dir)
		}
		if err != nil {
			db.Close()
		}
	}
	if err != nil {
		e.destroyOptions()
		return err
	}
	e.db, e.c = db, (*C.rocksdb_t)(pointer(db))
	C.zankv_health_guard(e.health, e.c)
	e.read = newReadOptions(nil)
	e.write = C.rocksdb_writeoptions_create()
	C.rocksdb_writeoptions_disable_WAL(e.write, 1)
	e.flush = grocksdb.NewDefaultFlushOptions()
	return nil
}

func (e *Engine) destroyOptions() {
	e.opts.Destroy()
	C.zankv_health_destroy(e.health)
}

// enter begins a call on an open engine; leave ends it.
func (e *Engine) enter() error {
	e.life.RLock()
	if e.life.closed {
		e.life.RUnlock()
		return engine.ErrClosed
	}
	return nil
}

func (e *Engine) leave() { e.life.RUnlock() }

// Get implements engine.Reader. It allocates nothing if the value fits into the free capacity of
// dst.
func (e *Engine) Get(dst, key []byte) ([]byte, bool, error) {
	if err := e.enter(); err != nil {
		return dst, false, err
	}
	defer e.leave()
	if value, exists, known := e.getUnwritten(dst, key); known {
		return value, exists, nil
	}
	return get(e, e.read, dst, key)
}

// getUnwritten is Get for the batches that RocksDB doesn't have yet. known is false if they don't
// change the key.
func (e *Engine) getUnwritten(dst, key []byte) (value []byte, exists, known bool) {
	if value, exists, known = e.bulk.stack().Get(dst, key); known {
		return value, exists, true
	}
	return e.gathered.get(dst, key)
}

// enterView is enter for a call that opens an iterator or a snapshot.
func (e *Engine) enterView() error {
	if err := e.enter(); err != nil {
		return err
	}
	err := e.beforeView()
	if err != nil {
		e.leave()
	}
	return err
}

// NewIterator implements engine.Reader.
func (e *Engine) NewIterator(lower, upper []byte) (engine.Iterator, error) {
	if err := e.enterView(); err != nil {
		return nil, err
	}
	defer e.leave()
	if weight := e.shared.latency.sample(); weight > 0 {
		s := newSnapshot(e)
		defer s.Close()
		return s.layers.over(newLoadingIterator(s, lower, upper, weight), lower, upper), nil
	}
	return e.iterateNow(lower, upper, C.zankv_blocking), nil
}

// iterateNow returns an iterator over the current state.
func (e *Engine) iterateNow(lower, upper []byte, way C.int) engine.Iterator {
	var it engine.Iterator
	layers := e.bulk.view(func() { it = newIterator(e, nil, lower, upper, way) })
	defer layers.release()
	return layers.over(it, lower, upper)
}

// NewSnapshot implements engine.Engine.
func (e *Engine) NewSnapshot() engine.Snapshot {
	if err := e.enterView(); err != nil {
		return &snapshot{unusable: err}
	}
	defer e.leave()
	return newSnapshot(e)
}

// Write implements engine.Engine.
func (e *Engine) Write(b *engine.Batch) error {
	if err := e.enter(); err != nil {
		return err
	}
	defer e.leave()
	if b.Count() == 0 {
		return nil
	}
	if cause := fromC(C.zankv_health_error(e.health)); cause != nil {
		return e.fail("write", cause)
	}
	if f := e.failed.Load(); f != nil {
		return f.err
	}
	if err := e.keepMemtables(b.Len()); err != nil {
		return err
	}
	e.shared.noteRow(b.Longest())
	if done, err := e.bulk.write(b); done || err != nil {
		return err
	}
	if done, err := e.gather(b); done || err != nil {
		return err
	}
	if b.DeletesRanges() {
		return e.dropper.write(b)
	}
	return e.insert(b)
}

// insert gives a batch to RocksDB.
func (e *Engine) insert(b *engine.Batch) error {
	if f := e.failed.Load(); f != nil {
		return f.err
	}
	rep := b.Rep()
	text := C.zankv_write(e.c, e.write, e.health, chars(rep), C.size_t(len(rep)))
	if text == nil {
		return nil
	}
	return e.fail("write", fromC(text))
}

// fail records err as the engine's first failure, unless there already is one. It returns the first
// failure.
func (e *Engine) fail(operation string, err error) error {
	e.failed.CompareAndSwap(nil, &broken{e.failure(operation, err)})
	return e.failed.Load().err
}

// Flush implements engine.Engine.
func (e *Engine) Flush() error {
	if err := e.enter(); err != nil {
		return err
	}
	defer e.leave()
	return e.flushEntered()
}

func (e *Engine) flushEntered() error {
	if f := e.failed.Load(); f != nil {
		return f.err
	}
	if err := cmp.Or(e.handOver(), e.bulk.flush()); err != nil {
		return err
	}
	return e.flushMemtables()
}

func (e *Engine) flushMemtables() error {
	err := e.db.Flush(e.flush)
	if cause := fromC(C.zankv_health_error(e.health)); cause != nil {
		err = cause
	}
	if err != nil {
		return e.fail("flush", err)
	}
	return nil
}

// Checkpoint implements engine.Engine. Table files are hard links, so they take no space until the
// engine deletes its own.
func (e *Engine) Checkpoint(dir string) error {
	if err := e.enter(); err != nil {
		return err
	}
	defer e.leave()
	if _, err := os.Lstat(dir); err == nil {
		return fmt.Errorf("engine/rocks: checkpoint %s: %s exists: %w; name a new directory", e.dir, dir, os.ErrExist)
	}
	if err := e.flushEntered(); err != nil {
		return err
	}
	err := e.link(dir)
	if err != nil {
		err = errors.Join(err, os.RemoveAll(dir))
	}
	return e.failure("checkpoint to "+dir+" of", err)
}

func (e *Engine) link(dir string) error {
	checkpoint, err := e.db.NewCheckpoint()
	if err != nil {
		return err
	}
	defer checkpoint.Destroy()
	if err := checkpoint.CreateCheckpoint(dir, 0); err != nil {
		return err
	}
	return syncTree(dir)
}

// Close implements engine.Engine.
func (e *Engine) Close() error {
	e.life.Lock()
	defer e.life.Unlock()
	if e.life.closed {
		return engine.ErrClosed
	}
	if n := e.views.Load(); n > 0 {
		return fmt.Errorf("engine/rocks: close %s: %w: %d iterators and snapshots are open", e.dir, engine.ErrInUse, n)
	}
	e.life.closed = true
	e.dropper.close()
	e.dropPiles()
	e.bulk.close()
	e.db.Close()
	e.read.destroy()
	C.rocksdb_writeoptions_destroy(e.write)
	e.flush.Destroy()
	e.destroyOptions()
	e.shared.release(e)
	return nil
}

// chars passes b's memory to a C call, for the length of that call.
func chars(b []byte) *C.char { return (*C.char)(unsafe.Pointer(unsafe.SliceData(b))) }

// syncTree makes dir, its name and its files durable, except for table files, which are links to
// synced files.
func syncTree(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	entries = slices.DeleteFunc(entries, func(e os.DirEntry) bool { return filepath.Ext(e.Name()) == ".sst" })
	for _, entry := range entries {
		if err := syncPath(filepath.Join(dir, entry.Name())); err != nil {
			return err
		}
	}
	return errors.Join(syncPath(dir), syncPath(filepath.Dir(dir)))
}

func syncPath(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	return f.Sync()
}
