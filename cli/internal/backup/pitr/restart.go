package pitr

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/changefeed/admin"
)

// restart updates the changefeed, and waits until all partitions run again. They then have new segments and
// a new record of libraries, so the backup needs no record that is older than itself. A child restarts
// with its parent, which must come first.
func (a *Archive) restart(ctx context.Context, change admin.Change) error {
	generation := a.spec.Generation + 1
	if a.spec.Parent == "" || change != (admin.Change{}) {
		s, err := a.client.Update(ctx, cmp.Or(a.spec.Parent, a.spec.ID), change)
		if err != nil {
			return err
		}
		if a.spec.Parent == "" {
			generation = s.Spec.Generation
		}
	}
	next := uint32(0) // the first partition that may not have restarted
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); {
		s, err := a.client.Get(ctx, a.spec.ID)
		if err != nil {
			return err
		}
		for next < s.Partitions && s.Progress[next].Generation >= generation {
			next++
		}
		if next == s.Partitions || stopped(&s) {
			return a.trouble(&s, false)
		}
		if err := wait.For(ctx, pause); err != nil {
			return err
		}
	}
	return fmt.Errorf("partition %d of changefeed %s hasn't restarted within %s", next, a.spec.ID, patience)
}
