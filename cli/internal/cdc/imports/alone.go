package imports

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/term"
)

const (
	// lostAfter is how long a cutover waits for a broken link.
	lostAfter     = 5 * time.Second
	withoutSource = "to open the copy as it is, add --without-source to --cutover"
)

// whileLinked returns a context that ends when the link to a master has been broken for lostAfter.
func (c *cutover) whileLinked(ctx context.Context) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	over := make(chan struct{})
	go func() {
		defer close(over)
		for wait.For(ctx, retryPause) == nil {
			for _, k := range c.checks {
				if now := k.state.get(); now.problem != "" && time.Since(now.broken) > lostAfter {
					cancel(failure.New(failure.Unavailable, "repeat the command when the source is back; "+withoutSource,
						"%s", now.problem))
				}
			}
		}
	}()
	return ctx, func() {
		cancel(nil)
		<-over
	}
}

// prepareAlone applies all that has arrived from lost masters, and says what the copy may lack.
func (c *cutover) prepareAlone(ctx context.Context) error {
	lost := slices.DeleteFunc(slices.Clone(c.checks), func(k *check) bool {
		id := k.state.get().ID
		info, err := k.master.Locate(ctx, id)
		return err == nil && info.Knows(id) && !info.Empty()
	})
	if len(lost) == 0 {
		return failure.New(failure.Refused, "leave --without-source out", "the source answers, and has the imported data")
	}
	for _, k := range lost {
		if err := k.drain(ctx); err != nil {
			return err
		}
	}
	for _, k := range c.checks {
		now, heard := k.state.get(), "an unknown time"
		if !now.Loaded {
			return failure.New(failure.Refused, "give the import up with --abort", "the copy of %s isn't complete",
				k.master.Address())
		}
		if !now.heard.IsZero() {
			heard = now.heard.Format(time.RFC3339)
		}
		c.say(fmt.Sprintf("the copy may lack the writes of %s behind offset %d; it last answered at %s. Keep clients "+
			"away from it and its replicas", k.master.Address(), now.Offset, heard))
		if len(now.Stale) > 0 {
			c.say(fmt.Sprintf("%s may lack earlier writes too, such as %.200q", term.Count(len(now.Stale), "key"),
				now.Stale[0].Name))
		}
	}
	return nil
}

// drain returns when the shard has applied nothing for a second, although its partitions answer.
func (k *check) drain(ctx context.Context) error {
	for before := k.state.get(); ; {
		if err := wait.For(ctx, time.Second); err != nil {
			return err
		}
		now := k.state.get()
		head, _ := k.spool.State()
		loading := head.Copy != 0 && (!now.Loaded || now.Copy != head.Copy)
		if !loading && now.Offset == before.Offset && now.oldest.IsZero() && k.target.problem() == "" {
			return nil
		}
		before = now
	}
}
