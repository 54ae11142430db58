package wal

import (
	"cmp"
	crand "crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Options configure a log. Only Dir is needed.
type Options struct {
	// Dir holds the log's files and nothing else. Open creates it if it is missing.
	Dir string
	// Bound names a file outside Dir that records how much of the log is durable. With it, Open can
	// tell a log that lost acknowledged frames (ErrLost) from a shorter one. Open creates it if it
	// is missing. Empty: no bound.
	Bound string
	// Existing forbids Open to begin a new log (it returns ErrLost instead). Set it if the caller
	// has data that belongs to a log.
	Existing bool
	// SegmentBytes is the size of a segment file: 64 MiB by default, at most 1 GiB. A larger entry
	// gets a larger segment.
	SegmentBytes int64
	// CacheBytes bounds the memory for recent entries of all groups together, 64 MiB by default.
	CacheBytes int64
	// IndexBytes bounds the memory for the index of all groups together, 32 MiB by default.
	IndexBytes int64
	// MaxDiskBytes is the disk cap that GroupStats.CapIndex and Stats.OverCap refer to; 0 means
	// none. The log itself drops nothing to stay below it: the caller decides on retention and
	// truncates. Log.SetMaxDiskBytes changes it later.
	MaxDiskBytes int64
	// RecycleSegments is the number of retired segment files kept for reuse: 2 by default, none if
	// negative.
	RecycleSegments int
	// NoPrezero leaves new segments allocated but unwritten. The first use of a file then costs
	// half the disk writes, and up to twice the time per sync.
	NoPrezero bool
	Logger    *slog.Logger
	FS        FS
	// Now is the wall clock, time.Now by default.
	Now func() time.Time
	// FreeBytes makes Open free so much disk space before it writes anything, as far as the oldest segments have
	// only settled entries. GroupStats.DamagedIndex tells each group which entries it has lost.
	FreeBytes int64
	// OnSync is told the size and the time of each sync of appended frames. It must not block, and may be nil.
	OnSync func(bytes int64, took time.Duration)
	// Step calls do when the disk has time for work that no append waits for: a read or a write of
	// about 256 KiB. Urgent work has to keep up with the appends. If Step is nil, all work is done at once.
	Step func(urgent bool, do func())
}

func (o *Options) setDefaults() error {
	o.SegmentBytes = cmp.Or(o.SegmentBytes, 64<<20)
	o.CacheBytes = cmp.Or(o.CacheBytes, 64<<20)
	o.IndexBytes = cmp.Or(o.IndexBytes, 32<<20)
	o.RecycleSegments = cmp.Or(o.RecycleSegments, 2)
	o.Logger = cmp.Or(o.Logger, slog.Default())
	if o.FS == nil {
		o.FS = OS
	}
	if o.Step == nil {
		o.Step = func(_ bool, do func()) { do() }
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.SegmentBytes < 2*segmentHeaderSize || o.SegmentBytes > 1<<30 {
		return fmt.Errorf("wal: open %s: SegmentBytes is %d, want %d to %d", o.Dir, o.SegmentBytes, 2*segmentHeaderSize, 1<<30)
	}
	return nil
}

// Log is the log of a node.
//
// Locks nest in this order: compactor.mu, writer.mu, groups.mu, Group.mu, segs.mu. The other locks may be
// taken under any of them, and no lock is taken under those. Files are read only under compactor.mu, and
// written only under that and writer.mu.
type Log struct {
	opts    Options
	lock    io.Closer
	segs    segments
	bound   bound
	keeper  keeper
	disk    disk
	index   indexBudget
	cached  atomic.Int64
	diskCap atomic.Int64  // Options.MaxDiskBytes, or what has replaced it
	synced  atomic.Uint64 // last frame known durable
	opened  uint64        // last frame that Open found
	started bool
	failure atomic.Pointer[error]
	stats   counters
	damaged atomic.Pointer[damagedFile]
	sparse  atomic.Uint64 // id of the newest segment that Compact has found sparse

	groups struct {
		sync.RWMutex
		m map[uint64]*Group
	}
	// pending holds the groups whose truncation isn't recorded in the log yet.
	pending struct {
		sync.Mutex
		groups []*Group
	}
	writer    writer
	compactor compactor
}

// Open opens the log in Options.Dir, or creates one. It reads the last segment, and those with entries
// that aren't settled (Group.Settle). Of the others it reads only the summaries. If the process died
// while it wrote, Open cuts off the torn tail. A damaged or missing file with a summary and only settled
// entries is reported as by Verify. Other damage before the tail is a *CorruptError, and missing frames
// are ErrLost (see Options.Bound); in both cases nothing on disk was changed. nil
// promises that the whole content of the log is durable.
func Open(o Options) (*Log, error) {
	if err := o.setDefaults(); err != nil {
		return nil, err
	}
	l := &Log{opts: o, disk: disk{step: o.Step}}
	l.groups.m = make(map[uint64]*Group)
	l.compactor.l, l.segs.nominal = l, o.SegmentBytes
	l.diskCap.Store(o.MaxDiskBytes)
	l.index.max, l.index.min = o.IndexBytes, minMarkDistance
	l.index.dist.Store(minMarkDistance)
	l.keeper = keeper{
		fs: o.FS, dir: o.Dir, size: o.SegmentBytes, spares: max(o.RecycleSegments, 0), prezero: !o.NoPrezero, log: o.Logger,
		poison: func(err error) { l.poison(err) }, failure: l.Err, synced: l.synced.Load, disk: &l.disk,
	}
	l.keeper.retirer = retirer{k: &l.keeper, release: l.bound.setOldest}
	if err := l.open(); err != nil {
		return nil, errors.Join(fmt.Errorf("wal: open %s: %w", o.Dir, err), l.closeFiles())
	}
	return l, nil
}

func (l *Log) open() (err error) {
	fs, dir := l.opts.FS, l.opts.Dir
	if err = fs.MkdirAll(dir); err != nil {
		return err
	}
	if err = fs.SyncDir(filepath.Dir(filepath.Clean(dir))); err != nil {
		return err
	}
	if l.lock, err = fs.Lock(filepath.Join(dir, lockName)); err != nil {
		return err
	}
	var life [8]byte
	if _, err = crand.Read(life[:]); err != nil {
		return err
	}
	if err = l.recover(); err != nil {
		return err
	}
	l.writer.start(l, binary.LittleEndian.Uint64(life[:]))
	l.disk.pages.start()
	l.keeper.start()
	l.started = true
	return nil
}

// Extent says how far a log reaches, so that others can remember it and compare later.
type Extent struct {
	Life   uint64 // a random number drawn by Open
	Opened uint64 // the last frame that Open found; no frame known durable before was later
	Synced uint64 // the last frame known durable
}

// Extent returns the log's current extent.
func (l *Log) Extent() Extent {
	return Extent{Life: l.writer.life, Opened: l.opened, Synced: l.synced.Load()}
}

// Close syncs and closes the log. nil promises that everything written is durable. No other call
// may run during Close, and every call after it fails.
func (l *Log) Close() error {
	l.writer.mu.Lock()
	defer l.writer.mu.Unlock()
	if l.writer.closed {
		return nil
	}
	err := l.Err()
	if err == nil {
		err = errors.Join(l.writer.sync(), l.bound.sync())
	}
	l.writer.closed = true
	return errors.Join(err, l.closeFiles())
}

func (l *Log) closeFiles() error {
	var errs []error
	l.writer.direct.close()
	if l.started {
		errs = append(errs, l.keeper.close())
	} else {
		for _, s := range l.keeper.mu.ready {
			errs = append(errs, s.f.Close())
		}
	}
	for _, s := range slices.Concat(l.segs.live, l.segs.side, l.segs.retiredSide) {
		errs = append(errs, s.f.Close())
	}
	errs = append(errs, l.bound.close())
	if l.lock != nil {
		errs = append(errs, l.lock.Close())
	}
	return errors.Join(errs...)
}

// poison makes every later write fail. The first cause is kept.
func (l *Log) poison(cause error) error {
	err := fmt.Errorf("%w: %w", ErrPoisoned, cause)
	if l.failure.CompareAndSwap(nil, &err) {
		l.opts.Logger.Error("wal: a write failed; nothing more is written, the process has to exit", "err", cause)
	}
	return *l.failure.Load()
}

// Err returns nil while the log can be written. After a failed write or sync it returns an error
// that wraps ErrPoisoned and names file and cause.
func (l *Log) Err() error {
	if p := l.failure.Load(); p != nil {
		return *p
	}
	return nil
}

// Group returns the group with this id. An unknown group is created empty; it takes no disk space
// until something is appended.
func (l *Log) Group(id uint64) *Group {
	l.groups.RLock()
	g := l.groups.m[id]
	l.groups.RUnlock()
	if g != nil {
		return g
	}
	l.groups.Lock()
	defer l.groups.Unlock()
	if g = l.groups.m[id]; g == nil {
		g = &Group{id: id, log: l}
		g.mu.cache.total = &l.cached
		l.groups.m[id] = g
	}
	return g
}

// Groups returns the groups in the log, ordered by id.
func (l *Log) Groups() []*Group {
	l.groups.RLock()
	defer l.groups.RUnlock()
	return slices.SortedFunc(maps.Values(l.groups.m), func(a, b *Group) int { return cmp.Compare(a.id, b.id) })
}

func (l *Log) queueTruncation(g *Group) {
	l.pending.Lock()
	l.pending.groups = append(l.pending.groups, g)
	l.pending.Unlock()
}

func (l *Log) takePending() []*Group {
	l.pending.Lock()
	defer l.pending.Unlock()
	out := l.pending.groups
	l.pending.groups = nil
	return out
}

// releaseSegment drops a reader's reference to a segment.
func (l *Log) releaseSegment(s *segment) {
	if s.refs.Add(-1) == 0 {
		l.keeper.retirer.kick()
	}
}
