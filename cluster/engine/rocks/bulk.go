package rocks

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/engine/layer"
)

// Every flushed file has the partition's state row, so it overlaps all keys up to its last one, and
// compactions rewrite even rows that came in order. A bulk load therefore passes the memtable by. Its
// batches fill a layer in memory. A full layer is sealed, and ingested as table files that overlap
// nothing (table.go). No compaction merges such files. So a layer that a pause or a flush has sealed early goes
// into the memtable, unless it is large or follows a large one.
//
// RocksDB has a prefix of the batches at every moment:
//
//  1. The memtable is flushed before a layer is ingested, unless the layer before was ingested too.
//  2. While a load lasts, all batches go into its layers, whether they are marked or not.
//  3. Layers are ingested or inserted one after the other, each as a whole.
//  4. The load's last rows enter the memtable only after RocksDB has all sealed layers.
//
// Readers see the layers on top of RocksDB, and never wait for an ingestion.

const (
	// bulkPause is the time without a marked batch after which a load ends.
	bulkPause = 2 * time.Second
	// A load ends with up to 1/lastShare of a layer in the memtable. The writer waits for that insertion.
	lastShare = 32
)

// bulkLoader takes an engine's batches during bulk loads.
type bulkLoader struct {
	e *Engine

	// layers is nil except during a load. It is stored under both locks.
	layers atomic.Pointer[heldStack]
	// viewing is held shared while a view is opened. Take it after mu.
	viewing sync.RWMutex

	running sync.WaitGroup // the goroutine that ingests
	mu      struct {
		sync.Mutex
		changed sync.Cond
		filling *layer.Builder // nil except during a load
		sealed  layer.Stack
		holds   []*layerHold // of the sealed layers, and then of the one that is being filled
		stored  int          // sealed layers that RocksDB has got since the engine was opened
		ending  bool         // the load ends as soon as no layer is sealed
		pause   *time.Timer
		abort   context.CancelFunc
	}
}

func newBulkLoader(e *Engine) *bulkLoader {
	l := &bulkLoader{e: e}
	l.mu.changed.L = &l.mu.Mutex
	return l
}

// stack returns the layers. RocksDB has all other batches that were written before the call.
func (l *bulkLoader) stack() layer.Stack {
	if s := l.layers.Load(); s != nil {
		return s.Stack
	}
	return nil
}

// view calls open, which takes a snapshot or an iterator of RocksDB, and returns the layers to show
// on top of that. The caller releases them.
func (l *bulkLoader) view(open func()) heldStack {
	// Without the lock, further batches could be written and ingested between both steps. The view
	// would have their new keys, under the older state row of its layers.
	l.viewing.RLock()
	defer l.viewing.RUnlock()
	open()
	if s := l.layers.Load(); s != nil {
		return s.hold()
	}
	return heldStack{}
}

// write adds a batch to a load, and begins one for a marked batch. If it returns false and no error,
// there is no load, and the caller has to write the batch.
func (l *bulkLoader) write(b *engine.Batch) (bool, error) {
	if !b.Bulk() && l.layers.Load() == nil { // only this goroutine begins loads
		return false, nil
	}
	if b.DeletesRanges() { // a layer can't hold a range
		return false, l.finish()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.makeRoomLocked(); err != nil {
		return false, err
	}
	if l.mu.filling == nil {
		if !b.Bulk() || !l.e.takesLayers(l.e.shared.loads.Load()+1) {
			return false, nil
		}
		if err := l.beginLocked(); err != nil {
			return false, err
		}
	}
	if b.Bulk() {
		l.mu.pause.Reset(bulkPause)
	}
	before := l.mu.filling.Bytes()
	if err := l.mu.filling.Add(b); err != nil {
		return false, err
	}
	l.e.shared.layered.Add(int64(l.mu.filling.Bytes() - before))
	l.showLocked()
	return true, nil
}

// makeRoomLocked seals a full layer. That may end the load.
func (l *bulkLoader) makeRoomLocked() error {
	full := func() bool {
		return l.mu.filling != nil && l.mu.filling.Bytes() >= l.e.layerBytes(l.e.shared.loads.Load())
	}
	// An ending load gets no further layer, or a busy writer would keep it from ending.
	err := l.awaitLocked(func() bool { return !full() || !l.mu.ending && len(l.mu.sealed) < stallMemtables })
	if err == nil && full() {
		l.sealLocked()
	}
	return err
}

func (l *bulkLoader) beginLocked() error {
	if err := l.e.handOver(); err != nil {
		return err
	}
	ctx, abort := context.WithCancel(context.Background())
	l.mu.ending, l.mu.abort = false, abort
	l.beginLayerLocked()
	l.mu.pause = time.AfterFunc(bulkPause, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.endLocked()
	})
	l.e.shared.loads.Add(1)
	l.running.Go(func() { l.run(ctx) })
	return nil
}

func (l *bulkLoader) beginLayerLocked() {
	l.mu.filling, l.mu.holds = layer.NewBuilder(), append(l.mu.holds, newLayerHold(l.e.shared))
}

// showLocked gives readers the current layers.
func (l *bulkLoader) showLocked() {
	var shown *heldStack
	if l.mu.filling != nil {
		shown = &heldStack{append(slices.Clone(l.mu.sealed), l.mu.filling.Layer()), l.mu.holds}
	}
	l.viewing.Lock()
	defer l.viewing.Unlock()
	l.layers.Store(shown)
}

func (l *bulkLoader) sealLocked() {
	l.mu.sealed = append(l.mu.sealed, l.mu.filling.Layer())
	l.beginLayerLocked()
	l.showLocked()
	l.mu.changed.Broadcast()
}

// endLocked makes a load end soon.
func (l *bulkLoader) endLocked() {
	if l.mu.filling == nil || l.mu.ending {
		return
	}
	if l.mu.filling.Bytes() > l.e.layerBytes(1)/lastShare {
		l.sealLocked()
	}
	l.mu.ending = true
	l.mu.changed.Broadcast()
}

// awaitLocked waits for a condition. It returns the engine's failure, if there is one: the layers stay then.
func (l *bulkLoader) awaitLocked(done func() bool) error {
	for {
		if f := l.e.failed.Load(); f != nil {
			return f.err
		}
		if done() {
			return nil
		}
		l.mu.changed.Wait()
	}
}

// finish ends a load, and returns when RocksDB has all its batches. Only the writer may call it.
func (l *bulkLoader) finish() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.endLocked()
	return l.awaitLocked(func() bool { return l.mu.filling == nil })
}

// flush returns when RocksDB has all batches of a load that were written before the call.
func (l *bulkLoader) flush() error {
	if l.layers.Load() == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.filling != nil && l.mu.filling.Bytes() > 0 {
		l.sealLocked()
	}
	last := l.mu.stored + len(l.mu.sealed)
	return l.awaitLocked(func() bool { return l.mu.stored >= last })
}

// run gives RocksDB the layers of one load.
func (l *bulkLoader) run(ctx context.Context) {
	l.mu.Lock()
	defer l.mu.Unlock()
	defer l.mu.changed.Broadcast()
	var err error
	sink := layerSink{e: l.e, ends: familyEnds{}}
	for err == nil && ctx.Err() == nil {
		switch {
		case len(l.mu.sealed) > 0:
			err = l.storeOldestLocked(ctx, &sink)
		case l.mu.ending:
			if sink.insert(l.mu.filling.Layer()) == nil {
				l.dropLocked()
			}
			return
		default:
			l.mu.changed.Wait()
		}
	}
}

// storeOldestLocked releases the lock while it works.
func (l *bulkLoader) storeOldestLocked(ctx context.Context, sink *layerSink) error {
	oldest := l.mu.sealed[0]
	l.mu.Unlock()
	err := sink.store(ctx, oldest)
	goesOn := l.e.takesLayers(l.e.shared.loads.Load())
	l.mu.Lock()
	if err != nil {
		return l.e.fail("ingest into", err)
	}
	hold := l.mu.holds[0]
	l.mu.sealed, l.mu.holds = slices.Delete(l.mu.sealed, 0, 1), l.mu.holds[1:] // views share the holds' array
	l.mu.stored++
	l.showLocked()
	hold.retire(oldest.Bytes())
	l.mu.changed.Broadcast()
	if !goesOn {
		l.endLocked()
	}
	return nil
}

// dropLocked forgets a load and its layers.
func (l *bulkLoader) dropLocked() {
	if l.mu.filling == nil {
		return
	}
	dropped, holds := append(l.mu.sealed, l.mu.filling.Layer()), l.mu.holds
	l.e.shared.loads.Add(-1)
	l.mu.pause.Stop()
	l.mu.abort()
	l.mu.filling, l.mu.sealed, l.mu.holds = nil, nil, nil
	l.showLocked()
	for i, hold := range holds {
		hold.retire(dropped[i].Bytes())
	}
}

// close forgets the batches that RocksDB doesn't have. No other call may be running.
func (l *bulkLoader) close() {
	l.mu.Lock()
	if l.mu.filling != nil {
		l.mu.abort()
		l.mu.changed.Broadcast()
	}
	l.mu.Unlock()
	l.running.Wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.dropLocked()
}

// waiting returns the number of sealed layers.
func (l *bulkLoader) waiting() uint64 { return uint64(max(len(l.stack())-1, 0)) }
