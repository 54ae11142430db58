package failback

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/apply"
	"github.com/zankv/zankv/cli/internal/repair/contents"
	"github.com/zankv/zankv/cli/internal/repair/forecast"
	"github.com/zankv/zankv/cli/internal/repair/plan"
	"github.com/zankv/zankv/cli/internal/term"
)

// keep gives B's content of some keys a version above A's writes, which makes those void. If A's clock is ahead,
// that takes until B's has passed them.
func (d *delivery) keep(ctx context.Context, all []*forecast.Effect) (err error) {
	for some := range slices.Chunk(all, apply.GroupKeys) {
		for len(some) > 0 {
			var ahead time.Duration
			if some, ahead, err = d.rewrite(ctx, some); err != nil {
				return err
			}
			if ahead > 2*maxSkew {
				return failure.New(failure.Refused, "repeat the command after that time",
					"writes of %s are %s ahead of the clock of %s", d.a.ID, term.Seconds(ahead.Seconds()), d.b.ID)
			}
			if ahead > 0 {
				d.progress("waiting %s, until the clock of %s has passed the writes of %s",
					term.Seconds(ahead.Seconds()), d.b.ID, d.a.ID)
			}
			if err := wait.For(ctx, ahead); err != nil {
				return fmt.Errorf("keeping the content of %s: %w", d.b.ID, err)
			}
		}
	}
	return nil
}

// rewrite writes some keys again in B. It returns those whose new version is still below A's writes, and by how much.
func (d *delivery) rewrite(ctx context.Context, all []*forecast.Effect,
) (early []*forecast.Effect, ahead time.Duration, err error) {
	keys := keysOf(all, func(*forecast.Effect) bool { return true })
	sights, err := d.look(ctx, keys)
	if err != nil {
		return nil, 0, err
	}
	lines := make([]*plan.Entry, len(all))
	for i := range sights {
		lines[i] = d.line(&sights[i], plan.TakeB)
	}
	left, err := d.carryOut(ctx, d.database, lines, true)
	if err == nil && left > 0 {
		err = failure.New(failure.Conflict, "", "%s of %s can't be kept", term.Count(left, "key"), d.b.ID)
	}
	if err != nil {
		return nil, 0, err
	}
	now, err := d.B.States(ctx, contents.Scope{Watermark: math.MaxInt64}, keys, 0)
	for i, e := range all {
		kept := now[i].Floor.Time
		if now[i].Type.OneValue() { // its floor is its version
			kept = now[i].Version.Time
		}
		if kept <= e.Last {
			early, ahead = append(early, e), max(ahead, time.Duration(e.Last-kept), poll)
		}
	}
	return early, ahead, err
}
