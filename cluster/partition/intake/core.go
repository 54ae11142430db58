package intake

import (
	"context"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/engine/preload"
	"github.com/zankv/zankv/cluster/store"
)

// Core is the replica that a Receiver belongs to. Any goroutine may call the methods of Tasks. Only
// the replica's goroutine may call the others. It runs the tasks, and calls the Receiver's hooks.
type Core interface {
	Tasks
	View
	Writer
}

// Tasks gives other goroutines access to the partition.
type Tasks interface {
	// Run has a task evaluated in its turn, and waits for the outcome. After it returns, the
	// replica reads nothing that belongs to the task. It returns the task's error, or the replica's
	// own, if the replica doesn't lead, is closed, or doesn't know the outcome.
	Run(ctx context.Context, t *Task) error
	// Read calls f with the applied state. The store isn't replaced or closed before f returns.
	Read(f func(*store.Store) error) error
	// SlowDisk and Preload are those of store.Store.
	SlowDisk() bool
	Preload(rehearse func(rows *store.Snapshot)) *preload.Job
	// LogsOldValues reports whether Emit has lately read the whole content of keys.
	LogsOldValues() bool
	// Leading reports whether the replica serves as the leader.
	Leading() bool
}

// View reads applied state, overlaid with the changes of the open batch.
type View interface {
	// Store returns the applied state alone.
	Store() *store.Store
	// Meta returns the meta row of a key, or of its tombstone. Its value is valid until the next
	// call of a View's method.
	Meta(key []byte) (event.Meta, bool, error)
	// Element returns an element of a key with the meta row m, or the version of its tombstone. Its
	// value is valid as long as Meta's.
	Element(key []byte, m *event.Meta, sub []byte) (command.Element, bool, error)
	// Rows returns a view of a key's element rows.
	Rows(key []byte) *store.Snapshot
}

// Writer adds changes to the open batch.
type Writer interface {
	// Open returns the open batch, and opens one if there is none.
	Open() *Batch
	// OpenAbove makes later changes in the open batch get versions above highest. It returns false
	// if that takes a new batch: the task has to end with Again.
	OpenAbove(highest int64) bool
	// Emit adds a mutation, which keeps its version and origin. With begins, the mutation begins a
	// new group. Emit copies everything.
	Emit(m *event.Mutation, begins bool)
	// RemoveAll adds the removal of all keys, without tombstones. The task must be a barrier.
	RemoveAll()
	// Rollback reverts all mutations of the open batch after the first n.
	Rollback(n int)
	// Idle reports whether no batch is in flight.
	Idle() bool
	// ClosedToClients reports whether only syncers may write.
	ClosedToClients() bool
}

// Task is work for the replica's goroutine. It waits for its turn as clients' commands do.
type Task struct {
	Kind Kind
	// Free reports whether the task may be evaluated yet.
	Free func() bool
	// Keys visits the keys that the task writes, until visit returns false. nil means no keys.
	Keys func(visit func(key []byte) bool)
	// Run evaluates the task. A *ReplayError refuses it, and must leave nothing in the open batch.
	// Any other error ends the replica.
	Run func() (Ending, error)
}

// Kind says what a task waits for.
type Kind uint8

// Kinds of tasks. A barrier runs when nothing is in flight, and nothing else is evaluated until its
// changes are applied.
const (
	Reads Kind = iota
	Writes
	Barrier
)

// Ending says how the evaluation of a task ended.
type Ending uint8

// Endings of tasks.
const (
	// Unchanged: there is nothing to write. The answer is as reliable as a read's.
	Unchanged Ending = iota
	// Written: the changes are in the open batch, and the answer depends on it.
	Written
	// Again: the task is to be evaluated again.
	Again
	// Apart: the open batch is to be closed, and the task evaluated again into the next one.
	Apart
	// Outdated: the task was prepared in an earlier term. It ends as if this replica didn't lead.
	Outdated
)

// Batch is an event under construction: the mutations of commands that are evaluated together, and
// changes of the partition's own rows.
type Batch struct {
	Event *event.Event
	Bytes int // approximate size in the log
	// Generation is that of the proposal. If a proposal is dropped, all later ones of its
	// generation are dropped, too.
	Generation uint64

	term  *term // whose copies the changes below concern
	moves []move
	rows  rowsOfLog
}

// Put adds the change of an own row, and returns its index there.
func (b *Batch) Put(row event.OwnChange) (at int) {
	b.Event.Own = append(b.Event.Own, row)
	b.Bytes += ownSize(&row)
	return len(b.Event.Own) - 1
}

// ownSize returns the approximate size of such a change in the log.
func ownSize(o *event.OwnChange) int { return 16 + len(o.ID) + len(o.Value) }

// cut reverts the changes of own rows after the first n.
func (b *Batch) cut(n int) {
	if n >= len(b.Event.Own) {
		return
	}
	b.cutRows(n)
	for len(b.moves) > 0 && b.moves[len(b.moves)-1].own >= n {
		last := len(b.moves) - 1
		delete(b.term.moving, b.moves[last].rowKey)
		b.moves[last] = move{}
		b.moves = b.moves[:last]
	}
	for i := n; i < len(b.Event.Own); i++ {
		b.Bytes -= ownSize(&b.Event.Own[i])
	}
	clear(b.Event.Own[n:])
	b.Event.Own = b.Event.Own[:n]
}
