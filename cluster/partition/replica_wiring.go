package partition

import (
	"sync"
	"sync/atomic"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/multiraft"
	"github.com/zankv/zankv/cluster/multiraft/transport"
	"github.com/zankv/zankv/cluster/partition/intake"
	"github.com/zankv/zankv/wal"
)

// wiring is what all objects of a replica share. Open sets the plain fields, and nothing changes them
// afterwards.
type wiring struct {
	opts  Options
	name  string // the partition's
	log   *wal.Group
	group *multiraft.Group
	box   *mailbox
	peers intake.Hooks // only for the replica's goroutine

	// Any goroutine may use the following fields without a lock.
	serving   atomic.Uint64 // term in which this replica serves as leader, 0 if it doesn't
	settings  atomic.Pointer[Settings]
	members   atomic.Pointer[map[uint64]transport.NodeID]
	oldValues atomic.Bool    // the last value of memo.oldValues, for rehearsals
	tasks     sync.WaitGroup // the goroutines that Close waits for
	damage    damage
	figures   figures
	activity  activity
}

func (w *wiring) servingNow() bool { return w.serving.Load() != 0 }

// configure sets the fields that are the same for all evaluations.
func (w *wiring) configure(c *command.Context) {
	c.Limits, c.SinglePartition, c.HashTags, c.Database = w.opts.Limits, w.opts.SinglePartition, w.opts.HashTags, w.opts.Database
}
