package partition

import (
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/engine"
)

// Observer learns of a replica's changes, for client-side caches and keyspace notifications. Its
// methods borrow their arguments, and must not block.
type Observer interface {
	// OnChange gets the keys that a write changes: before the changes can be read, and again after
	// that. Nil stands for all keys. A key is there once for each change, and writers has the changes
	// whose client wants no word of them.
	OnChange(keys [][]byte, writers []command.Writer)
	// Tracked reports whether OnChange also wants the keys that have expired and aren't removed yet.
	Tracked() bool
	// OnApplied gets each event that this replica has proposed, when it is applied and before its
	// clients get their answers. So only one replica reports an event. Keys that had expired by told,
	// in ms since 1970, were reported earlier (see expiry_kept.go). Touches count as mutations here.
	OnApplied(ev *event.Event, writers []command.Writer, told int64)
	// Listened reports whether OnApplied wants those early reports of expired keys.
	Listened() bool
}

type noObserver struct{}

func (noObserver) OnChange([][]byte, []command.Writer)             {}
func (noObserver) Tracked() bool                                   { return false }
func (noObserver) OnApplied(*event.Event, []command.Writer, int64) {}
func (noObserver) Listened() bool                                  { return false }

// ScriptHost answers a script's questions about the node. It must not wait for any partition.
type ScriptHost interface {
	// Subscribers returns the number of clients that get a message for a channel.
	Subscribers(sharded bool, channel []byte) int64
	// AnswerScript appends the reply to a command such as INFO.
	AnswerScript(mode command.ScriptMode, spec *command.Spec, args [][]byte, reply *command.Reply)
}

// Cursors maps the numeric cursors of scripts to the positions from which a partition continues a scan. A cursor
// belongs to its command and key. The methods borrow their arguments, and their results never change. Only Fetch
// may block.
type Cursors interface {
	// Issue returns a new cursor for a position.
	Issue(name string, key []byte, at command.ScanPosition) uint64
	// Lookup returns the position of one of this node's cursors.
	Lookup(name string, key []byte, id uint64) (at command.ScanPosition, ok bool)
	// Fetch returns the position of any node's cursor, or else that of BeginAgain. It waits a few seconds at most.
	Fetch(name string, key []byte, id uint64) command.ScanPosition
	// BeginAgain counts a scan that can't continue from its cursor, and returns its beginning.
	BeginAgain() command.ScanPosition
}

// Compactor reclaims the space of deleted rows. Its methods may keep their arguments, and must not block.
type Compactor interface {
	// OnRangeDeleted is called after the replica has deleted the keys in [start, end). An empty end
	// is after all keys. For FLUSHDB the call comes some seconds later, and only on a quiet partition.
	OnRangeDeleted(start, end []byte)
	// OnLitter gets rows of a secondary index, many of which are deleted. Any goroutine may call it.
	OnLitter(rows engine.Range)
}

// WallClock gives the time for versions and expiry, which may jump.
type WallClock interface {
	Now() time.Time
	// Checked reports whether the clock was compared with those of other nodes. A leader waits a while
	// for that before it serves; call Replica.NoteClock when it changes. It must not block.
	Checked() bool
}

// trustedClock is a WallClock that needs no comparison.
type trustedClock func() time.Time

func (c trustedClock) Now() time.Time { return c() }
func (trustedClock) Checked() bool    { return true }
