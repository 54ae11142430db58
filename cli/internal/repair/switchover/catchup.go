package switchover

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/repair/links"
	"github.com/zankv/zankv/cli/internal/term"
	"github.com/zankv/zankv/cluster/partition/primacy"
)

// stall is the time without progress after which catching up is given up.
const stall = time.Minute

// catchUp waits until To's checkpoints cover the last events of From.
func (p *planned) catchUp(ctx context.Context) (string, error) {
	return fmt.Sprintf("%s has all writes of %s", p.link.To.ID, p.link.From.ID),
		together(ctx, p.awaitEnds, p.comparison.gather)
}

func (p *planned) awaitEnds(ctx context.Context) error {
	began, told, moved := time.Now(), time.Now(), time.Now()
	var first, least uint64
	for looks := 0; ; looks++ {
		lag, err := p.roles.await(ctx, p.active)
		if err != nil || lag.Covered() {
			return err
		}
		if looks == 0 {
			first = lag.Entries
		}
		if looks == 0 || lag.Entries < least {
			least, moved = lag.Entries, time.Now()
		}
		if time.Since(told) >= tell {
			told = time.Now()
			p.progress("%s", pace(first, lag.Entries, time.Since(began)))
		}
		if time.Since(moved) > stall {
			return stalled(p.link, lag)
		}
		if err := wait.For(ctx, poll); err != nil {
			return err
		}
	}
}

func stalled(l links.Link, lag primacy.Lag) error {
	return failure.New(failure.Unavailable, "see what holds the syncer back: zankv-cdc doctor --nodes "+l.From.String(),
		"no progress for %s; still missing: %s: %s",
		term.Seconds(stall.Seconds()), term.Count(lag.Entries, "entry"), strings.Join(lag.Missing, "; "))
}

// pace describes how much is left, the rate, and the estimated time.
func pace(first, left uint64, since time.Duration) string {
	text := term.Count(left, "entry") + " left"
	if first <= left || since < tell {
		return text
	}
	rate := float64(first-left) / since.Seconds()
	return fmt.Sprintf("%s, %s entries/s, about %s", text, term.Rate(rate), term.Seconds(float64(left)/rate))
}
