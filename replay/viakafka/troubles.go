package viakafka

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/changefeed"
)

// lookEvery is the pause between two looks at the catalog, or at the source's libraries.
const lookEvery = 500 * time.Millisecond

// troubles has the errors of loops that run beside the changefeeds, so that these can show them.
type troubles struct {
	all sync.Map // the loop's name → error
}

// repeat calls do again and again until ctx ends. A nil result, or a call of works, ends the
// trouble.
func (t *troubles) repeat(ctx context.Context, log *slog.Logger, what string,
	do func(ctx context.Context, works func()) error) {
	defer t.all.Delete(what)
	failures := 0
	works := func() {
		failures = 0
		t.all.Delete(what)
	}
	for {
		// A single failure is normal when a topic was deleted or a leader changed.
		if err := do(ctx, works); err == nil || ctx.Err() != nil {
			works()
		} else if failures++; failures > 2 {
			if _, told := t.all.Swap(what, err); !told {
				log.Warn("a link through Kafka failed; retrying", "in", what, "err", err)
			}
		}
		if wait.For(ctx, lookEvery) != nil {
			return
		}
	}
}

// any returns one of the present errors, or nil.
func (t *troubles) any() (e *changefeed.Error) {
	t.all.Range(func(_, err any) bool {
		e = known(err.(error))
		return e == nil
	})
	return e
}
