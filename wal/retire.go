package wal

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/base/wakeup"
)

const (
	// After each segment, the retirer pauses retirePause times as long as that took. A deletion makes the file system's
	// journal busy, and the log's syncs may wait for the journal.
	retirePause = 2
	// Close goes on deleting for at most retireAtClose. The next Open finds the remaining segments superfluous again.
	retireAtClose = time.Second
)

// retirer owns the goroutine that recycles or deletes the segments that have left the log. Thousands may leave at once,
// so the next segment never waits for it, unless the disk is full.
type retirer struct {
	k *keeper
	// release durably records that only segments from this id on are needed.
	release func(oldest uint64) error
	bytes   atomic.Int64 // of queue and renamed

	mu struct {
		sync.Mutex
		queue  []*segment // oldest first
		oldest uint64     // id of the oldest segment left in the log
		stuck  bool       // the first of the queue can't be renamed
	}
	renamed []renamedSegment // they wait for their readers
	wake    chan struct{}
	stop    context.CancelFunc
	running sync.WaitGroup
}

type renamedSegment struct {
	*segment
	to string // "" if the file was missing
}

func (r *retirer) start() {
	ctx, stop := context.WithCancel(context.Background())
	r.wake, r.stop = make(chan struct{}, 1), stop
	r.running.Go(func() {
		for ctx.Err() == nil {
			if began := time.Now(); r.step() {
				_ = wait.For(ctx, retirePause*time.Since(began))
				continue
			}
			select {
			case <-r.wake:
			case <-ctx.Done():
			}
		}
	})
}

func (r *retirer) kick() { wakeup.Send(r.wake) }

// close ends the goroutine, and closes its files.
func (r *retirer) close() (err error) {
	r.stop()
	r.running.Wait()
	for began := time.Now(); r.step() && time.Since(began) < retireAtClose; {
	}
	for _, s := range r.mu.queue {
		err = errors.Join(err, s.f.Close())
	}
	for _, s := range r.renamed {
		err = errors.Join(err, s.f.Close())
	}
	return err
}

// add hands over segments that have left the log, oldest first. oldest is the id of the oldest one that stays.
func (r *retirer) add(segs []*segment, oldest uint64) {
	for _, s := range segs {
		r.bytes.Add(s.size)
	}
	r.mu.Lock()
	r.mu.queue, r.mu.oldest = append(r.mu.queue, segs...), oldest
	r.mu.Unlock()
	r.kick()
}

// has reports whether a segment was handed over.
func (r *retirer) has(s *segment) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return s.id < r.mu.oldest
}

// busy reports whether the retirer is about to free a file. It wakes the keeper afterwards.
func (r *retirer) busy() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.mu.queue) > 0 && !r.mu.stuck
}

// step retires the oldest segment, and reports whether there was one that could go.
func (r *retirer) step() bool {
	r.mu.Lock()
	queue, oldest := r.mu.queue, r.mu.oldest
	r.mu.Unlock()
	gone := len(queue) > 0 && r.rename(queue[0], oldest)
	r.renamed = slices.DeleteFunc(r.renamed, r.dispose)
	if len(queue) == 0 {
		return false
	}
	defer r.k.kick()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mu.stuck = !gone; gone {
		r.mu.queue = r.mu.queue[1:]
	}
	return gone
}

// rename durably gives a segment a spare's name. No later segment may go before that. Otherwise a crash could keep
// this one, and lose the later one with the record that truncates its entries.
func (r *retirer) rename(s *segment, oldest uint64) bool {
	k := r.k
	if k.failure() != nil {
		return false
	}
	if err := r.release(oldest); err != nil {
		k.poison(err)
		return false
	}
	to := k.spareName()
	if err := k.fs.Rename(s.name, to); errors.Is(err, fs.ErrNotExist) {
		to = ""
	} else if err != nil {
		k.log.Warn("wal: a segment can't be retired; it will be tried again", "file", s.name, "err", err)
		return false
	}
	if err := k.fs.SyncDir(k.dir); err != nil {
		k.poison(fmt.Errorf("sync directory %s: %w", k.dir, err))
		return false
	}
	k.removeSummary(s)
	r.renamed = append(r.renamed, renamedSegment{s, to})
	return true
}

// dispose recycles or deletes a file, unless it has readers.
func (r *retirer) dispose(s renamedSegment) bool {
	if s.refs.Load() > 0 {
		return false
	}
	defer r.bytes.Add(-s.size)
	if s.to != "" && s.lost == nil && r.k.recycle(&spare{name: s.to, f: s.f, size: s.size}) {
		return true
	}
	err := s.f.Close()
	if s.to != "" {
		err = errors.Join(err, r.k.fs.Remove(s.to))
	}
	if err != nil {
		r.k.log.Warn("wal: a retired segment can't be removed", "file", s.to, "err", err)
	}
	return true
}
