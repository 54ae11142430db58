package wal

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"syscall"

	"github.com/zankv/zankv/cdc/base/wakeup"
)

// spare is a file that is not part of the log.
type spare struct {
	name string
	f    File
	size int64
	raw  bool // see segment.raw
}

// keeper owns the goroutine that prepares the next segment, so that Append seldom waits for
// anything but its own write and sync.
//
// A file goes through these steps:
//
//	created or recycled as spare-N
//	header written and synced
//	renamed to its segment name, directory synced: the next segment
//	active segment
//	retired: renamed to spare-N, directory synced
//	no reader left: recycled
//
// So a file with a segment's name always has a complete header. A crash at any step leaves a spare
// or an empty segment, and Open turns both into spares.
type keeper struct {
	fs      FS
	dir     string
	size    int64
	spares  int
	prezero bool
	log     *slog.Logger
	// poison is called when a directory can't be synced, because it is then unknown which files
	// belong to the log.
	poison func(error)
	// failure returns the error that has poisoned the log, or nil.
	failure func() error
	// synced returns the last durable frame, for a new segment's header.
	synced  func() uint64
	disk    *disk
	retirer retirer
	bulk    bulkMeter

	mu struct {
		sync.Mutex
		*sync.Cond
		next    *segment
		wanted  bool  // Append waits for next
		err     error // why next can't be made, for the waiting Append
		ready   []*spare
		lastID  uint64 // highest segment id in use so far
		nameNo  uint64 // last number used in a spare's name
		closing bool
		// summaries are encoded, and wait to be written.
		summaries map[*segment][]byte
	}
	wake chan struct{} // capacity 1: something to do
	done chan struct{}
}

func (k *keeper) start() {
	k.mu.Cond = sync.NewCond(&k.mu.Mutex)
	k.wake = make(chan struct{}, 1)
	k.done = make(chan struct{})
	k.retirer.start()
	go k.run()
	k.kick()
}

func (k *keeper) kick() { wakeup.Send(k.wake) }

func (k *keeper) run() {
	defer close(k.done)
	for range k.wake {
		k.writeSummaries()
		k.fill()
		k.mu.Lock()
		closing := k.mu.closing
		k.mu.Unlock()
		if closing {
			k.writeSummaries()
			return
		}
	}
}

// close ends the goroutine and closes every file that isn't part of the log.
func (k *keeper) close() error {
	errs := []error{k.retirer.close()}
	k.mu.Lock()
	k.mu.closing = true
	k.mu.Unlock()
	k.kick()
	<-k.done
	for _, s := range k.mu.ready {
		errs = append(errs, s.f.Close())
	}
	if k.mu.next != nil {
		errs = append(errs, k.mu.next.f.Close())
	}
	return errors.Join(errs...)
}

// awaitNext returns the next segment, ready to be written. It waits while that is being made.
func (k *keeper) awaitNext() (*segment, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.mu.wanted, k.mu.err = true, nil
	for k.mu.next == nil && k.mu.err == nil {
		k.kick()
		k.mu.Wait()
	}
	k.mu.wanted = false
	if k.mu.err != nil {
		return nil, k.mu.err
	}
	s := k.mu.next
	k.mu.next = nil
	k.kick()
	return s, nil
}

func (k *keeper) spareName() string {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.mu.nameNo++
	return filepath.Join(k.dir, fmt.Sprintf("%s%d", sparePrefix, k.mu.nameNo))
}

// recycle keeps a file as a spare, unless there are enough or it has another size.
func (k *keeper) recycle(s *spare) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	fits := s.size == k.size && len(k.mu.ready) < k.spares
	if fits {
		k.mu.ready = append(k.mu.ready, s)
	}
	return fits
}

// fill makes the next segment if there is none. It reports a failure only to an Append that waits;
// until then the disk may get free space again.
func (k *keeper) fill() {
	k.mu.Lock()
	need := k.mu.next == nil && (!k.mu.closing || k.mu.wanted)
	k.mu.Unlock()
	if !need {
		return
	}
	freeing := k.retirer.busy()
	s, err := k.prepare()
	if freeing && errors.Is(err, syscall.ENOSPC) {
		return // the retirer wakes the keeper
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if err == nil {
		k.mu.next = s
	} else if k.mu.wanted {
		k.mu.err = err
	} else {
		k.log.Warn("wal: the next segment can't be prepared; it will be tried again when it is needed", "err", err)
	}
	k.mu.Broadcast()
}

// prepare makes a new segment, unless the log is poisoned. A failed attempt may have left an empty
// segment. Recovery ends there, so frames in a later one would be lost.
func (k *keeper) prepare() (*segment, error) {
	if err := k.failure(); err != nil {
		return nil, err
	}
	s, err := k.acquireSpare()
	if err != nil {
		return nil, err
	}
	k.mu.Lock()
	id := k.mu.lastID + 1
	k.mu.lastID = id
	k.mu.Unlock()
	name := segmentName(k.dir, id)
	if _, err := s.f.WriteAt(encodeSegmentHeader(id, k.synced()), 0); err != nil {
		return nil, k.discardSpare(s, fmt.Errorf("write header of %s: %w", s.name, err))
	}
	if err := s.f.Sync(); err != nil {
		return nil, k.discardSpare(s, fmt.Errorf("sync %s: %w", s.name, err))
	}
	if err := k.fs.Rename(s.name, name); err != nil {
		return nil, k.discardSpare(s, fmt.Errorf("rename %s to %s: %w", s.name, name, err))
	}
	if err := k.fs.SyncDir(k.dir); err != nil {
		err = fmt.Errorf("sync directory %s: %w", k.dir, err)
		k.poison(err)
		return nil, errors.Join(err, s.f.Close())
	}
	next := &segment{id: id, name: name, f: s.f, size: s.size, raw: s.raw, seed: seed(id), disk: k.disk}
	next.written.Store(segmentHeaderSize)
	return next, nil
}

// discardSpare removes a spare after an error.
func (k *keeper) discardSpare(s *spare, err error) error {
	if e := errors.Join(s.f.Close(), k.fs.Remove(s.name)); e != nil {
		k.log.Warn("wal: a spare segment can't be removed", "file", s.name, "err", e)
	}
	return err
}

// acquireSpare returns a recycled file, or a new one if there is none.
func (k *keeper) acquireSpare() (*spare, error) {
	k.mu.Lock()
	if n := len(k.mu.ready); n > 0 {
		s := k.mu.ready[n-1]
		k.mu.ready = k.mu.ready[:n-1]
		k.mu.Unlock()
		return s, nil
	}
	k.mu.Unlock()
	name := k.spareName()
	f, err := k.fs.Create(name)
	if err != nil {
		return nil, fmt.Errorf("create %s: %w", name, err)
	}
	s := &spare{name: name, f: f, size: k.size}
	if err := f.Allocate(k.size); err != nil {
		return nil, k.discardSpare(s, fmt.Errorf("allocate %d bytes for %s: %w", k.size, name, err))
	}
	if k.prezero {
		if err := k.zero(s); err != nil {
			return nil, k.discardSpare(s, fmt.Errorf("zero %s: %w", name, err))
		}
	}
	return s, nil
}
