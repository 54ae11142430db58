package partition

import (
	"context"
	"errors"

	"github.com/zankv/zankv/cluster/command"
)

// handOver has the flags of HandOver's task. It isn't a write, but a barrier: it runs when nothing is
// in flight.
var handOver = &command.Spec{Name: "handover", Flags: command.Barrier}

// HandOver makes another replica, given by its raft id, lead the partition, and returns nil when it does.
// First the writes in flight are settled, so that each gets its answer from this leader.
// Later commands end Elsewhere until a replica leads again, and change nothing. Errors are those of
// multiraft, ErrNotLeader, ErrUnknownOutcome if ctx ends first, and ErrClosed.
func (r *Replica) HandOver(ctx context.Context, to uint64) error {
	var outcome func(context.Context) error
	err := r.runTask(ctx, &task{spec: handOver, run: func(l *queuedLane, req *command.Request) {
		outcome = r.group.HandOver(to)
		l.resolve(req, command.Answered)
	}})
	if errors.Is(err, ErrNotLeader) && r.group.HandOver(to)(ctx) == nil {
		return nil // the other one leads already, or this one hadn't begun to serve
	}
	if err != nil {
		return err
	}
	return outcome(ctx)
}
