package faults

import (
	"cmp"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/engine/mem"
	"github.com/zankv/zankv/cluster/engine/rocks"
	"github.com/zankv/zankv/wal"
)

// Part is a set of the users of a disk.
type Part int

// The log waits in each write and sync, a store in each write, flush and checkpoint. Reads of stores, and
// the node's small files, never wait.
const (
	Log Part = 1 << iota
	Stores
	Whole = Log | Stores
)

// Disk is the disk of a node. Its state lasts over restarts.
type Disk struct {
	node *Node
	// LogRead counts the bytes that were read from the log.
	LogRead atomic.Int64
	seek    atomic.Int64 // see SlowOldLog
	mu      struct {
		sync.Mutex
		hung, slow Part
		delay      time.Duration
		crawl      time.Duration
		changed    chan struct{} // closed at the next change; nil if nobody waits
	}
}

// Hang makes operations wait until Thaw.
func (d *Disk) Hang(parts Part) {
	d.node.c.Logf("the disk of %s hangs (parts %d)", d.node, parts)
	d.change(func() { d.mu.hung = parts })
}

// Slow adds a delay to each sync of the log, and to each flush and checkpoint of a store.
func (d *Disk) Slow(parts Part, delay time.Duration) {
	d.node.c.Logf("the disk of %s takes %v (parts %d)", d.node, delay, parts)
	d.change(func() { d.mu.slow, d.mu.delay = parts, delay })
}

// Crawl adds a delay to each write of a store. So work that has no pauses of its own takes time.
func (d *Disk) Crawl(delay time.Duration) {
	d.node.c.Logf("the stores of %s take %v for a write", d.node, delay)
	d.change(func() { d.mu.crawl = delay })
}

// SlowOldLog makes each read and each deletion of the log's files take so long, instead of usualSeek.
func (d *Disk) SlowOldLog(delay time.Duration) { d.seek.Store(int64(delay)) }

const usualSeek = 100 * time.Microsecond

// Thaw ends Hang, Slow and Crawl.
func (d *Disk) Thaw() {
	d.node.c.Logf("the disk of %s works", d.node)
	d.change(func() { d.mu.hung, d.mu.slow, d.mu.crawl = 0, 0, 0 })
}

func (d *Disk) change(do func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	do()
	if d.mu.changed != nil {
		close(d.mu.changed)
		d.mu.changed = nil
	}
}

// wake releases the operations of a killed process.
func (d *Disk) wake() { d.change(func() {}) }

// mount is a disk as one process uses it.
type mount struct {
	disk     *Disk
	process  *process
	unsynced unsynced
	rocks    *rocks.Shared // nil for the engine in memory
}

func (d *Disk) mount(p *process) *mount {
	m := &mount{disk: d, process: p}
	if d.node.c.opts.Rocks {
		m.rocks = rocks.NewShared(rocks.SharedOptions{BlockCacheBytes: 1 << 20})
	}
	return m
}

func (m *mount) close() {
	if m.rocks != nil {
		_ = m.rocks.Close() // fails only if a node that exits with an error leaves a store open
	}
}

// write waits while the disk hangs.
func (m *mount) write(part Part) {
	d := m.disk
	d.mu.Lock()
	defer d.mu.Unlock()
	for d.mu.hung&part != 0 && !m.process.killed.Load() && !changesStore() {
		if d.mu.changed == nil {
			d.mu.changed = make(chan struct{})
		}
		changed := d.mu.changed
		d.mu.Unlock()
		<-changed
		d.mu.Lock()
	}
}

// sync waits for a slow disk, and while the disk hangs.
func (m *mount) sync(part Part) {
	d := m.disk
	d.mu.Lock()
	slow, delay := d.mu.slow&part != 0, d.mu.delay
	d.mu.Unlock()
	if slow && !m.process.killed.Load() && !changesStore() {
		time.Sleep(delay)
	}
	m.write(part)
}

// writeStore waits for a crawling disk, and while the disk hangs.
func (m *mount) writeStore() {
	m.disk.mu.Lock()
	delay := m.disk.mu.crawl
	m.disk.mu.Unlock()
	if delay > 0 && !m.process.killed.Load() && !changesStore() {
		time.Sleep(delay)
	}
	m.write(Stores)
}

// changesStore reports whether the caller is opening or replacing a store. It then holds the lock that
// all readers of the store take, so a wait would stop the bubble's clock.
func changesStore() bool {
	stack := string(debug.Stack())
	return strings.Contains(stack, ").openLate(") || strings.Contains(stack, ").replaceStore(")
}

// seek waits for a read or a deletion of the log. It fails the test if the raft loop would wait with it.
func (m *mount) seek() {
	stack := string(debug.Stack())
	if strings.Contains(stack, "multiraft.(*Node).Run(") || strings.Contains(stack, "wal.(*Log).Append(") {
		m.disk.node.c.T.Errorf("the raft loop of %s waits for a read or a deletion:\n%s", m.disk.node, stack)
	}
	if !m.process.killed.Load() && !strings.Contains(stack, "wal.Open(") {
		time.Sleep(cmp.Or(time.Duration(m.disk.seek.Load()), usualSeek))
	}
}

// logFS is the operating system's file system with the disk's waits in place of fsync.
type logFS struct {
	wal.FS
	*mount
}

func (f logFS) Open(name string) (wal.File, error)   { return f.wrap(f.FS.Open(name)) }
func (f logFS) Create(name string) (wal.File, error) { return f.wrap(f.FS.Create(name)) }
func (f logFS) Remove(name string) error             { f.seek(); return f.FS.Remove(name) }
func (f logFS) SyncDir(string) error                 { f.sync(Log); return nil }

func (f logFS) wrap(file wal.File, err error) (wal.File, error) {
	if err != nil {
		return nil, err
	}
	return logFile{file, f.mount}, nil
}

type logFile struct {
	wal.File
	*mount
}

func (f logFile) Sync() error {
	f.sync(Log)
	f.unsynced.synced(f.File)
	return nil
}

func (f logFile) ReadAt(b []byte, offset int64) (int, error) {
	f.seek()
	f.disk.LogRead.Add(int64(len(b)))
	return f.File.ReadAt(b, offset)
}

func (f logFile) WriteAt(b []byte, offset int64) (int, error) {
	f.write(Log)
	f.unsynced.note(f.File, offset, len(b))
	return f.File.WriteAt(b, offset)
}

func (m *mount) openEngine(dir string) (engine.Engine, error) {
	if m.rocks != nil {
		e, err := rocks.Open(dir, m.rocks, rocks.Options{MemtableBytes: 1 << 20})
		if err != nil {
			return nil, err
		}
		return rocksEngine{e, m}, nil
	}
	e, err := mem.Open(dir, mem.Options{Disk: m.disk.node.c.opts.Misses})
	if err != nil {
		return nil, err
	}
	return memEngine{e, m}, nil
}

// memEngine and rocksEngine embed the concrete types, so that they keep the optional methods.
type memEngine struct {
	*mem.Engine
	m *mount
}

func (e memEngine) Write(b *engine.Batch) error { e.m.writeStore(); return e.Engine.Write(b) }
func (e memEngine) Flush() error                { e.m.sync(Stores); return e.Engine.Flush() }
func (e memEngine) Checkpoint(dir string) error { e.m.sync(Stores); return e.Engine.Checkpoint(dir) }

type rocksEngine struct {
	*rocks.Engine
	m *mount
}

func (e rocksEngine) Write(b *engine.Batch) error { e.m.writeStore(); return e.Engine.Write(b) }
func (e rocksEngine) Flush() error                { e.m.sync(Stores); return e.Engine.Flush() }
func (e rocksEngine) Checkpoint(dir string) error { e.m.sync(Stores); return e.Engine.Checkpoint(dir) }
