package partition

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cdc/base/catchup"
	"github.com/zankv/zankv/cluster/multiraft"
	"github.com/zankv/zankv/cluster/partition/logshare"
)

const (
	// runningFor is how long a reader counts as running after it has moved. A changefeed moves its consumer
	// every 30 s.
	runningFor = 2 * time.Minute
	// A follower holds the log if it lacks followerHoldBytes, until followerHoldFor after its last answer.
	followerHoldBytes, followerHoldFor = 1 << 20, 15 * time.Second
	// A follower is quicker with a snapshot if it lacks snapshotLeastBytes, and snapshotFactor times the
	// size of the store. The thresholds are high, because a snapshot costs the follower its log.
	snapshotLeastBytes, snapshotFactor = 4 << 30, 4
	// slowReaderBytes is the lag from which a connected reader that can't catch up is logged.
	slowReaderBytes = 16 << 20
)

// LogHolds knows who needs a replica's old entries, and how many of them the node has space for.
type LogHolds struct {
	wiring  *wiring
	applier *applier

	demand atomic.Pointer[logshare.Demand] // nil before the first round
	share  atomic.Pointer[logshare.Share]  // nil until the node has answered a demand
	// snapshotBelow is the index before which a follower is quicker with a snapshot.
	snapshotBelow atomic.Uint64
	unread        unreadTimes

	mu struct {
		sync.Mutex
		readers   map[*ReaderHold]struct{}
		followers map[uint64]lastMove
	}

	// The replica's goroutine owns the rest.
	consumers map[string]lastMove
	readAt    uint64 // the applied index at which consumers was read
	rate      logshare.RateMeter
}

// lastMove is an index, and the time at which its holder got there.
type lastMove struct {
	index  uint64
	at     time.Time
	reader string // "" for a follower
}

// Holds returns the holds on the replica's log.
func (r *Replica) Holds() *LogHolds { return &r.retainer.holds }

// Demand returns what the replica wants to keep, or nil if it doesn't know yet. Any goroutine may call it.
func (h *LogHolds) Demand() *logshare.Demand { return h.demand.Load() }

// Grant answers a Demand. Any goroutine may call it.
func (h *LogHolds) Grant(s *logshare.Share) { h.share.Store(s) }

// ReaderHold keeps the entries after an index for a connected reader, on this replica only. Its methods may
// be called from any goroutine.
type ReaderHold struct {
	holds  *LogHolds
	reader string
	began  uint64
	index  atomic.Uint64
	moved  atomic.Bool

	// The replica's goroutine owns the rest.
	movedAt time.Time
	meter   catchup.Meter
	warned  bool
}

// Add holds the entries after index for the named reader, until the hold is released.
func (h *LogHolds) Add(reader string, index uint64) *ReaderHold {
	hold := &ReaderHold{holds: h, reader: reader, began: index}
	hold.Move(index)
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.mu.readers == nil {
		h.mu.readers = map[*ReaderHold]struct{}{}
	}
	h.mu.readers[hold] = struct{}{}
	return hold
}

// Move reports progress. The reader of a snapshot repeats its index.
func (r *ReaderHold) Move(index uint64) {
	r.index.Store(index)
	r.moved.Store(true)
}

// Release ends the hold.
func (r *ReaderHold) Release() {
	r.holds.mu.Lock()
	defer r.holds.mu.Unlock()
	delete(r.holds.mu.readers, r)
}

var _ multiraft.LogKeeper = (*Replica)(nil)

// PrefersSnapshot implements multiraft.LogKeeper.
func (r *Replica) PrefersSnapshot(index uint64) bool {
	if index >= r.Holds().snapshotBelow.Load() {
		return false
	}
	checkpoint := r.snapshots.pinned()
	return checkpoint == 0 || checkpoint > index // an older one is the one that the follower has just got
}

// Acknowledged implements multiraft.LogKeeper.
func (r *Replica) Acknowledged(follower, index uint64) {
	h, behind := r.Holds(), r.log.Tail(index).Bytes >= followerHoldBytes
	h.mu.Lock()
	defer h.mu.Unlock()
	if !behind {
		delete(h.mu.followers, follower)
		return
	}
	if h.mu.followers == nil {
		h.mu.followers = map[uint64]lastMove{}
	}
	h.mu.followers[follower] = lastMove{index: index, at: r.opts.Clock()}
}

// update collects the holds, and publishes them as the demand. Whoever has lost its position holds nothing: it
// has to read a snapshot, and holds the log from there.
func (h *LogHolds) update(now time.Time, bytes, appended uint64) (*logshare.Demand, error) {
	if err := h.readConsumers(now); err != nil {
		return nil, err
	}
	w, moves := h.wiring, h.connected(now, appended)
	for _, c := range h.consumers {
		moves = append(moves, c)
	}
	d := &logshare.Demand{Namespace: w.opts.Namespace, Bytes: int64(bytes), Rate: h.rate.Observe(now, appended)}
	oldest := w.log.FirstIndex() - 1
	if slices.ContainsFunc(moves, func(m lastMove) bool { return m.index < oldest }) {
		base, err := h.applier.logBase() // the entries after that event may have been no events
		if err != nil {
			return nil, err
		}
		oldest = base.Index
	}
	for _, m := range moves {
		if m.index >= oldest {
			d.Holds = append(d.Holds, logshare.Hold{
				Index: m.index, Bytes: int64(w.log.Tail(m.index).Bytes), Running: now.Sub(m.at) < runningFor,
				Reader: m.reader,
			})
		}
	}
	h.demand.Store(d)
	return d, nil
}

// readConsumers notes the registered consumers' moves. After a start, all of them count as just moved.
func (h *LogHolds) readConsumers(now time.Time) error {
	applied := h.applier.store.State().Applied.Index
	if h.readAt == applied { // only entries change the consumers
		return nil
	}
	all, err := h.applier.consumers()
	if err != nil {
		return err
	}
	before := h.consumers
	h.readAt, h.consumers = applied, make(map[string]lastMove, len(all))
	for _, c := range all {
		if h.consumers[c.ID] = before[c.ID]; before[c.ID].index != c.Position.Index {
			h.consumers[c.ID] = lastMove{c.Position.Index, now, c.ID}
		}
	}
	return nil
}

// connected returns the last moves of readers and followers.
func (h *LogHolds) connected(now time.Time, appended uint64) []lastMove {
	h.mu.Lock()
	maps.DeleteFunc(h.mu.followers, func(_ uint64, m lastMove) bool { return now.Sub(m.at) > followerHoldFor })
	moves, readers := slices.Collect(maps.Values(h.mu.followers)), slices.Collect(maps.Keys(h.mu.readers))
	h.mu.Unlock()
	for _, r := range readers {
		if r.moved.Swap(false) {
			r.movedAt = now
		}
		moves = append(moves, lastMove{r.index.Load(), r.movedAt, r.reader})
		r.maybeWarn(now, appended)
	}
	return moves
}

// maybeWarn logs, once, that the reader can't catch up. Unlike a changefeed, it has no status to say so.
func (r *ReaderHold) maybeWarn(now time.Time, appended uint64) {
	w := r.holds.wiring
	lag := w.log.Tail(r.index.Load()).Bytes
	rates := r.meter.Observe(now, float64(appended), float64(appended)-float64(lag))
	if !r.warned && r.index.Load() > r.began && lag >= slowReaderBytes && rates.Never() {
		r.warned = true
		w.opts.Logger.Warn("a reader of the feed is slower than the writers, and will lose its position",
			"partition", w.name, "reader", r.reader, "lag_bytes", lag, "reason", rates.String())
	}
}
