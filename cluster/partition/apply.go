package partition

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/multiraft"
	"github.com/zankv/zankv/cluster/store"
)

// applier holds a replica's store, applies committed entries to it, and reads applied state. It knows
// nothing of clients and batches. Any goroutine may call its exported methods. The replica's goroutine
// calls the others and owns the fields, unless a comment says otherwise.
type applier struct {
	*wiring
	logOnly bool // the store has no keys

	// state guards the store against replacement. Readers outside the replica's goroutine hold it
	// shared (hold).
	state struct {
		sync.RWMutex
		engine engine.Engine
	}
	store     *store.Store // written by the goroutine under the state lock; nil once closed
	apply     *store.Apply // the pending write
	decoded   event.Event
	changed   [][]byte         // keys that the pending write changes
	writers   []command.Writer // of some of them
	emptied   bool             // it may change any key
	overdue   int64            // time in ms up to which tellOverdue has looked for expired keys
	unmarked  int64            // bytes of entries applied since the last chain mark that markBytes required
	unflushed int64            // bytes of entries applied since the last flush began
	watches   watches          // callers that wait for the state at an exact index
	cleaning  pacer
	building  pacer
	copies    copies

	cleaningReads, buildingReads backgroundReads

	compaction compaction

	// Any goroutine may use the following fields without a lock.
	rankingsDue    atomic.Bool // see tendRankingsSoon
	applied        atomic.Uint64
	history        atomic.Uint64 // the id of the state's history; 0 while the store is late
	readable       atomic.Uint64 // index up to which reads may find entries; ahead of applied while they are written
	appliedWaiters waiters
	lastStore      atomic.Pointer[store.Store] // only for Prefetch and preloading: it may be closed
	backlog        atomic.Int64                // bytes of committed entries that aren't applied
	flushed        atomic.Uint64               // index up to which the store is durable
	flushing       atomic.Bool
	replacing      atomic.Bool // a replacement of the store waits for its readers
	late           atomic.Bool // the store isn't open yet (replica_lazy_open.go)
	needed         chan struct{}
	readers        stateReaders
	start          startState
	replicated     replicatedSpans
	demand         demand
	uncached       atomic.Bool // the cache of rows has missed before the last tick
	calls          storeCalls
	done           chan struct{} // closed when nothing more will be applied
}

const (
	// applyBytes bounds one engine write.
	applyBytes = 4 << 20
	// markBytes is the greatest distance between two chain marks in the log, unless one round of
	// committed entries is larger. The log is truncated only at marks. The store sets a mark of its
	// own every so many events, and with large events those would be further apart than the
	// retention limits allow.
	markBytes = 1 << 20
	// replayBytes is the size of the entries that a start replays rather than that the stop before it
	// flushes them. A flush takes several syncs, and a node may have a thousand partitions.
	replayBytes = 64 << 10
)

// applyCommitted applies committed entries. own returns an entry's event if this replica proposed
// it, or nil. written is called after each write: the rows of all entries up to the applied
// position can be read then.
func (a *applier) applyCommitted(c *multiraft.Committed, own func(*raftpb.Entry) *event.Event, written func()) error {
	size, applied := int64(0), a.store.State().Applied.Index
	for i := range c.Entries {
		e := &c.Entries[i]
		size += entrySize(e)
		if e.Index <= applied { // raft began at an older position than the store (replica_lazy_open.go)
			continue
		}
		if store.AppliesFirst(e.Data) { // before own, or the write would settle the entry's batch
			if err := a.commit(written); err != nil {
				return err
			}
		}
		if err := a.add(e, c.ConfStates[e.Index], own(e)); err != nil {
			return fmt.Errorf("partition %s: apply %d-%d: %w", a.name, e.Term, e.Index, err)
		}
		if a.apply.Len() >= applyBytes || a.watched(e.Index) {
			if err := a.commit(written); err != nil {
				return err
			}
		}
	}
	if a.unmarked += size; a.unmarked >= markBytes && a.apply.Count() > 0 {
		a.unmarked = 0
		a.apply.Mark()
	}
	err := a.commit(written)
	a.backlog.Add(-size)
	a.unflushed += size
	return err
}

// add adds the rows of one entry to the pending write. ev is the entry's event, or nil if it has to
// be decoded.
func (a *applier) add(e *raftpb.Entry, confState []byte, ev *event.Event) error {
	pos := event.Position{Term: e.Term, Index: e.Index}
	if confState != nil {
		a.apply.SetConfState(confState)
	}
	if e.Type != raftpb.EntryNormal || len(e.Data) == 0 {
		a.apply.Skip(pos)
		return nil
	}
	if ev == nil {
		ev = &a.decoded
		if err := event.Decode(e.Data, ev); err != nil {
			return err
		}
	}
	// An event is valid only for the state of the term that evaluated it. In another term's entry,
	// writes of other leaders may lie between.
	if ev.Term != e.Term {
		a.apply.Skip(pos)
		return nil
	}
	a.noteChanges(ev)
	a.noteDeleted(ev, len(e.Data))
	a.replicated.noteEvent(ev.Mutations, a.opts.Cut)
	a.countChanges(ev, e.Index)
	return a.apply.Event(pos, ev)
}

func (a *applier) noteChanges(ev *event.Event) {
	for i := range ev.Mutations {
		a.changed = append(a.changed, ev.Mutations[i].Key)
		a.emptied = a.emptied || ev.Mutations[i].Op == event.OpRange
	}
	for i := range ev.Own {
		a.emptied = a.emptied || ev.Own[i].Kind == event.OwnSetBack // keys may come back
	}
}

// tellChanges reports the keys that the pending write changes, or has changed.
func (a *applier) tellChanges() {
	switch {
	case a.emptied:
		a.opts.Observer.OnChange(nil, nil)
	case len(a.changed) > 0:
		a.opts.Observer.OnChange(a.changed, a.writers)
	}
}

func entrySize(e *raftpb.Entry) int64 { return int64(len(e.Data)) + 32 }

// commit writes the pending rows, if there are any.
func (a *applier) commit(written func()) error {
	if a.apply.Count() == 0 {
		return nil
	}
	a.tellChanges()
	a.readable.Store(a.store.State().Applied.Index + uint64(a.apply.Count()))
	began := time.Now()
	if err := a.write(); err != nil {
		return fmt.Errorf("partition %s: %w", a.name, err)
	}
	a.activity.stored.Record(&a.activity.pending, time.Since(began))
	a.tellChanges()
	clear(a.changed)
	a.changed, a.emptied, a.writers = a.changed[:0], false, nil
	a.tellDeleted()
	a.noteApplied()
	// Clients are answered last, so that each can read its own write.
	written()
	return nil
}

// noteApplied wakes everyone who waits for a position.
func (a *applier) noteApplied() {
	applied := a.store.State().Applied.Index
	a.history.Store(uint64(a.store.State().History))
	a.applied.Store(applied)
	a.appliedWaiters.wake(applied)
	a.fireWatches(applied)
}

// markBase writes a chain mark at the start of the log, which is the applied position, so that a
// reader of the feed can start there.
func (a *applier) markBase() error {
	a.apply.Mark()
	if err := a.apply.Commit(); err != nil {
		return fmt.Errorf("partition %s: %w", a.name, err)
	}
	return nil
}

// use opens the store in an engine.
func (a *applier) use(e engine.Engine) error {
	id := store.Identity{Cluster: a.opts.Cluster, Namespace: a.opts.Namespace, Partition: a.opts.Partition}
	if f := a.opts.Founding; f != nil {
		if err := store.Found(e, id, a.opts.Cut, &f.Founding); err != nil {
			return err
		}
	}
	s, err := store.Open(e, id, a.opts.Cache)
	if err != nil {
		return err
	}
	a.state.engine, a.store, a.apply = e, s, s.NewApply()
	a.lastStore.Store(s)
	a.apply.LogOnly, a.apply.OnIndexDropped = a.logOnly, a.noteDropped
	a.history.Store(uint64(s.State().History))
	a.activity.top.Reset(s.State().Keys == 0)
	a.apply.OnExpired = func(key []byte) { a.changed = append(a.changed, bytes.Clone(key)) }
	return nil
}

// bootstrap durably writes the base, which is the same for all replicas of a new group, with the
// group's configuration. That is stored nowhere else.
func (a *applier) bootstrap(conf *raftpb.ConfState) error {
	data, err := conf.Marshal()
	if err != nil {
		return err
	}
	a.apply.SetConfState(data)
	a.apply.Skip(base)
	a.apply.Mark()
	if err := a.apply.Commit(); err != nil {
		return err
	}
	_, err = a.store.Flush()
	return err
}

// replace closes the store after all its readers have ended, and uses the engine that next opens.
func (a *applier) replace(next func() (engine.Engine, error)) error {
	a.replacing.Store(true)
	defer a.replacing.Store(false)
	a.compaction.interrupt()
	a.state.Lock()
	defer a.state.Unlock()
	if err := errors.Join(a.release(), a.state.engine.Close()); err != nil {
		return err
	}
	e, err := next()
	if err != nil {
		return err
	}
	if err := a.use(e); err != nil {
		return closeAfter(err, e)
	}
	return nil
}

// release ends everything that depends on the store. The caller holds the state lock.
func (a *applier) release() error {
	a.store.StopJobs()
	a.readers.end()
	a.store.DropRankings()
	return a.endCopies()
}

// close closes the store, after all its readers and the replica's goroutine have ended. It flushes the
// store if the next start would have to replay much.
func (a *applier) close() error {
	a.replacing.Store(true)
	a.compaction.interrupt()
	a.state.Lock()
	defer a.state.Unlock()
	if a.store == nil { // it was never opened
		return nil
	}
	err := a.release()
	if a.unflushed > replayBytes && a.store.State().Seal == 0 { // clients wait for a sealed one's successors
		err = errors.Join(err, a.flush())
	}
	if cerr := a.state.engine.Close(); err == nil {
		err = cerr
	}
	a.store = nil
	return err
}

// flush makes applied state durable. The caller holds the state lock.
func (a *applier) flush() error {
	a.calls.flushing.Add(1)
	defer a.calls.flushing.Add(-1)
	defer a.calls.flushes.Add(1)
	// The position is taken first, because entries are applied during the flush. The log is
	// truncated up to it, and a later one might not be durable.
	state := a.store.State()
	if _, err := a.store.Flush(); err != nil {
		return fmt.Errorf("partition %s: flush: %w", a.name, err)
	}
	a.notePosition(&state)
	a.flushed.Store(max(a.flushed.Load(), state.Applied.Index))
	return nil
}

func closeAfter(err error, e engine.Engine) error {
	if cerr := e.Close(); cerr != nil {
		return fmt.Errorf("%w (and closing the store: %w)", err, cerr)
	}
	return err
}

// read calls f with the store, which isn't replaced or closed before f returns. It returns
// ErrClosed if the replica is closed. Any goroutine but the replica's may call it.
func (a *applier) read(f func(*store.Store) error) error {
	a.hold()
	defer a.state.RUnlock()
	if a.store == nil {
		return ErrClosed
	}
	return f(a.store)
}

// State returns the store's state row, or false if the replica is closed.
func (a *applier) State() (store.State, bool) {
	a.hold()
	defer a.state.RUnlock()
	if a.store == nil {
		return store.State{}, false
	}
	return a.store.State(), true
}

// EngineMetrics returns the metrics of the store's engine, or false if the replica is closed.
func (a *applier) EngineMetrics() (engine.Metrics, bool) {
	a.hold()
	defer a.state.RUnlock()
	if a.store == nil {
		return engine.Metrics{}, false
	}
	return a.state.engine.Metrics(), true
}

// untilClosed returns a context that also ends when the replica is closed.
func (a *applier) untilClosed(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		select {
		case <-a.done:
			cancel()
		case <-ctx.Done():
		}
	}()
	return ctx, cancel
}
