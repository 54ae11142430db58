package rocks

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/linxGnu/grocksdb"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cluster/engine"
)

// A compaction frees a deleted range only by reading all of it. So the engine drops the table files that lie
// within the range. RocksDB's call for that removes every file between two keys below level 0, whatever it
// holds and whoever reads it. These conditions make the call safe:
//
//  1. A file is dead only if it existed before the deletion. So it has neither newer rows nor the deletion itself.
//  2. The deletion is flushed. Otherwise a crash would leave an older state without its rows.
//  3. No snapshot from before the deletion is open. Iterators and checkpoints keep their files by themselves.
//  4. No other file lies between the two keys, and no compaction or ingestion can put one there meanwhile.
//
// Compactions free the rest: level 0, the files at the range's ends, and what a restart has interrupted.

// dropEvery is the interval at which a drop looks whether it may go on.
const dropEvery = 50 * time.Millisecond

// fileDropper removes an engine's table files that range deletes have emptied.
type fileDropper struct {
	e *Engine

	// placing is held shared by the calls that put files below level 0. The dropper only tries to take it, or an
	// ingestion would queue behind it for as long as a manual compaction runs.
	placing sync.RWMutex

	running sync.WaitGroup
	mu      struct {
		sync.Mutex
		due   deletion
		abort context.CancelFunc // nil unless the goroutine runs
	}

	// The goroutine owns these.
	flushed uint64 // the sequence number of the last deletion that is durable
	paused  bool   // RocksDB begins no compaction
	busy    bool   // writes have filled level 0 during a pause
}

// deletion is one or more batches that delete ranges.
type deletion struct {
	sequence uint64          // RocksDB's sequence number after the last of them
	dead     map[string]bool // the names of the files within the ranges; never changed
}

// write gives RocksDB a batch that deletes ranges, and has their files dropped.
func (d *fileDropper) write(b *engine.Batch) error {
	// The files are listed first. Afterwards, one of them might have rows of this batch.
	files, dead := d.e.db.GetLiveFilesMetaData(), map[string]bool{}
	err := b.Each(func(_, _ []byte) {}, func([]byte) {}, func(start, end []byte) {
		for _, f := range files {
			if bytes.Compare(f.SmallestKey, start) >= 0 && bytes.Compare(f.LargestKey, end) < 0 {
				dead[f.Name] = true
			}
		}
	})
	if err != nil {
		return err
	}
	if err := d.e.insert(b); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	maps.Copy(dead, d.mu.due.dead)
	d.mu.due = deletion{sequence: d.e.db.GetLatestSequenceNumber(), dead: dead}
	if d.mu.abort == nil {
		ctx, abort := context.WithCancel(context.Background())
		d.mu.abort = abort
		d.running.Go(func() { d.run(ctx) })
	}
	return nil
}

// pending reports whether a deletion waits for its flush, for older snapshots, or for its files to be dropped.
func (d *fileDropper) pending() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.mu.abort != nil
}

// run works until no deletion is due. After a failure or an abort, the engine's next open resets the pause.
func (d *fileDropper) run(ctx context.Context) {
	d.busy = false
	for {
		d.mu.Lock()
		due := d.mu.due
		d.mu.Unlock()
		done, err := d.try(due)
		if err != nil {
			_ = d.e.fail("drop deleted files of", err) // the next write returns it
			return
		}
		if done && d.finish(due) || wait.For(ctx, dropEvery) != nil {
			return
		}
	}
}

// finish ends the goroutine's work, unless a later deletion has come.
func (d *fileDropper) finish(done deletion) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.mu.due.sequence != done.sequence {
		return false
	}
	d.mu.abort()
	d.mu.due, d.mu.abort = deletion{}, nil
	return true
}

// try takes the steps that are possible now, and reports whether the files are dropped.
func (d *fileDropper) try(due deletion) (done bool, err error) {
	seen, crowded := d.seenBySnapshot(due), d.e.filesAt(0) >= usualFiles
	d.busy = d.busy || crowded
	// The pause begins before the flush. RocksDB would answer the flushed deletion with a compaction of the whole
	// range, and under a snapshot it would rewrite all rows. But a store that takes writes needs its compactions,
	// and a backup may last for hours.
	if err := d.pause(len(due.dead) > 0 && !crowded && !(seen && d.busy)); err != nil {
		return false, err
	}
	// Even without dead files: a seek in a memtable walks over all rows that a range delete in it covers.
	if d.flushed != due.sequence {
		if err := d.e.flushMemtables(); err != nil {
			return false, err
		}
		d.flushed = due.sequence
	}
	if seen || len(due.dead) == 0 {
		return !seen, nil
	}
	if !d.paused || d.e.property("num-running-compactions") > 0 || !d.placing.TryLock() {
		return false, nil
	}
	defer d.placing.Unlock()
	for _, span := range deadSpans(d.e.db.GetLiveFilesMetaData(), due.dead) {
		if err := d.e.db.DeleteFileInRange(span); err != nil {
			return false, err
		}
	}
	return true, d.pause(false)
}

// seenBySnapshot reports whether a snapshot may still see the deleted rows.
func (d *fileDropper) seenBySnapshot(due deletion) bool {
	if oldest := d.e.property("oldest-snapshot-sequence"); oldest != 0 {
		return oldest < due.sequence
	}
	return d.e.property("num-snapshots") > 0 // 0 is also the number of a first ingestion
}

func (d *fileDropper) pause(on bool) error {
	if on == d.paused {
		return nil
	}
	d.paused = on
	return d.e.db.SetOptions([]string{"disable_auto_compactions"}, []string{strconv.FormatBool(on)})
}

// deadSpans returns few ranges that together hold the dead files below level 0. Both ends of a range belong to it.
// No range holds a whole other file, so a dead file that would enclose one is left out.
func deadSpans(files []grocksdb.LiveFileMetadata, dead map[string]bool) (spans []grocksdb.Range) {
	files = slices.DeleteFunc(files, func(f grocksdb.LiveFileMetadata) bool { return f.Level == 0 })
	slices.SortFunc(files, func(a, b grocksdb.LiveFileMetadata) int {
		return bytes.Compare(a.LargestKey, b.LargestKey)
	})
	living := slices.DeleteFunc(slices.Clone(files), func(f grocksdb.LiveFileMetadata) bool { return dead[f.Name] })
	safe := func(lower, upper []byte) bool {
		return !slices.ContainsFunc(living, func(f grocksdb.LiveFileMetadata) bool {
			return bytes.Compare(f.SmallestKey, lower) >= 0 && bytes.Compare(f.LargestKey, upper) <= 0
		})
	}
	for _, f := range files {
		switch last := len(spans) - 1; {
		case !dead[f.Name]:
		case last >= 0 && bytes.Compare(spans[last].Start, f.SmallestKey) <= 0 && safe(spans[last].Start, f.LargestKey):
			spans[last].Limit = f.LargestKey
		case safe(f.SmallestKey, f.LargestKey):
			spans = append(spans, grocksdb.Range{Start: f.SmallestKey, Limit: f.LargestKey})
		}
	}
	return spans
}

// close ends the goroutine. No other call may be running.
func (d *fileDropper) close() {
	d.mu.Lock()
	if d.mu.abort != nil {
		d.mu.abort()
	}
	d.mu.Unlock()
	d.running.Wait()
}
