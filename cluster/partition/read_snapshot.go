package partition

import (
	"context"
	"fmt"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/store"
)

// Look calls read with a snapshot of the state as applied at the call. While read runs, no snapshot
// of another node is installed, so read must be short. Its context also ends when the replica is
// closed.
func (a *applier) Look(ctx context.Context, read func(context.Context, *store.Snapshot) error) error {
	ctx, cancel := a.untilClosed(ctx)
	defer cancel()
	view, err := a.viewAt(ctx, event.Position{})
	if err != nil {
		return fmt.Errorf("partition %s: %w", a.name, err)
	}
	defer view.close()
	if err = read(ctx, view.snap); err != nil && a.ended() {
		return ErrClosed
	}
	return err
}
