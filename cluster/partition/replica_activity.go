package partition

import (
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/monitoring/tablestats"
	"github.com/zankv/zankv/cluster/monitoring/writestats"
	"github.com/zankv/zankv/cluster/partition/topkeys"
	"github.com/zankv/zankv/cluster/store"
)

// activity holds the statistics of a replica's writes since it was opened.
type activity struct {
	stored   writestats.WriteStats // changes of keys, with the time of the store's write
	answered writestats.WriteStats // clients' commands, with the time from arrival to answer
	top      topkeys.Tracker
	saved    atomic.Uint64 // the number of changes in stored when the last Save began
	// pending has the changes in the pending write. The replica's goroutine owns it.
	pending writestats.Tally
}

// countChanges counts the changes of an event that joins the pending write.
func (a *applier) countChanges(ev *event.Event, index uint64) {
	if a.logOnly {
		return
	}
	for i := range ev.Mutations {
		a.activity.pending.Add(valueSize(&ev.Mutations[i]))
	}
	if a.TracksTopKeys() {
		a.activity.top.Note(ev, index)
	}
}

// valueSize returns the length of the string that a mutation writes, or of the elements that it names.
func valueSize(m *event.Mutation) (n int) {
	if m.Op.WritesString() {
		return len(m.Value)
	}
	for i := range m.Elements {
		n += len(m.Elements[i].Sub) + len(m.Elements[i].Value)
	}
	return n
}

// countLane counts the writes of a lane that is about to be answered. It leaves out a lane that has
// waited for keys, whose time says nothing about the partition.
func (a *activity) countLane(l *queuedLane) {
	if l.arrived.IsZero() || l.wait != nil {
		return
	}
	var writes writestats.Tally
	for _, req := range l.reqs {
		isWrite := demands(req)&command.Write != 0 && req.Spec.Flags&command.ReadOnly == 0 && !req.Peek
		if isWrite && req.Outcome != command.Elsewhere {
			writes.Add(payload(req))
		}
	}
	if !writes.Empty() {
		a.answered.Record(&writes, time.Since(l.arrived))
	}
}

// payload returns the length of the arguments that follow a command's name and first key. For a
// transaction it is the sum over its commands.
func payload(req *command.Request) int {
	afterKey := func(args [][]byte) int { return sizeOf(args[min(len(args), 2):]) }
	n := afterKey(req.Args)
	for i := range req.Queue {
		n += afterKey(req.Queue[i].Args)
	}
	return n
}

// WriteStats returns the statistics of the changes that this replica has stored, and of the writes
// that it has answered as the leader.
func (a *applier) WriteStats() (stored, answered writestats.Stats) {
	return a.activity.stored.Stats(), a.activity.answered.Stats()
}

// Save is Flush for a client's SAVE, from which Unsaved counts. Only one may run at a time.
func (a *applier) Save() error {
	changes := a.activity.changes()
	err := a.Flush()
	if err == nil {
		a.activity.saved.Store(changes)
	}
	return err
}

// Unsaved returns the number of changes of keys that the replica has stored since its start or the last Save. Any
// goroutine may call it.
func (a *applier) Unsaved() uint64 {
	saved := a.activity.saved.Load() // first, so that it can't be ahead
	return a.activity.changes() - saved
}

// changes returns the number of changes in stored.
func (a *activity) changes() (n uint64) {
	for _, count := range a.stored.Stats().Sizes {
		n += count
	}
	return n
}

// TracksTopKeys reports whether hot keys and large collections are tracked.
func (a *applier) TracksTopKeys() bool { return a.opts.TopKeysOff == nil || !a.opts.TopKeysOff.Load() }

// ResetTopKeys forgets the hot keys and the large collections.
func (a *applier) ResetTopKeys() { a.activity.top.Reset(false) }

// TopKeys are a replica's hot keys and largest collections.
type TopKeys struct {
	Hot, Large []topkeys.Key
	// Complete says that no other collection is larger.
	Complete bool
}

// TopKeys returns empty lists while they aren't tracked. If the largest collections aren't all
// known, it searches for them until enough returns true. The next call goes on from there.
func (a *applier) TopKeys(enough func() bool) (top TopKeys, err error) {
	err = a.survey(enough, func(s *store.Store, enough func() bool) error {
		if !a.TracksTopKeys() {
			return nil
		}
		snap := s.Sweep()
		defer snap.Close()
		state, err := snap.State()
		if err != nil {
			return err
		}
		now := topkeys.State{Rows: snap, Index: state.Applied.Index, Now: a.Now().UnixMilli()}
		top.Hot = a.activity.top.Hot()
		top.Large, top.Complete, err = a.activity.top.Largest(&now, enough)
		return err
	})
	return top, err
}

// Tables is store.Store.Tables on applied state.
func (a *applier) Tables(q *tablestats.Query, enough func() bool) (list tablestats.List, err error) {
	err = a.survey(enough, func(s *store.Store, enough func() bool) error {
		list, err = s.Tables(q, enough)
		return err
	})
	return list, err
}

// survey is read for a walk over keys that may end early. The walk also has had enough when the store
// is to be replaced or closed.
func (a *applier) survey(enough func() bool, walk func(s *store.Store, enough func() bool) error) error {
	if a.logOnly {
		return ErrLogOnly
	}
	return a.read(func(s *store.Store) error {
		return walk(s, func() bool { return a.replacing.Load() || enough() })
	})
}
