package viakafka

import (
	"context"
	"errors"
	"maps"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/client/libraries"
	"github.com/zankv/zankv/cdc/event/library"
	"github.com/zankv/zankv/cluster/peer/carry"
)

// libraryWatch carries a namespace's libraries from the catalog to the target.
type libraryWatch struct {
	c         *Consumer
	namespace string
	carrier   carry.Carrier
	// seen are the libraries of the last round, and done is when that ended.
	seen map[string]library.Library
	done time.Time
}

// look makes a round if one is due.
func (w *libraryWatch) look(ctx context.Context, _ func()) error {
	all := w.c.catalog.Load().libraries[w.namespace]
	same := func(a, b library.Library) bool { return a.Time == b.Time && string(a.Code) == string(b.Code) }
	if len(all) == 0 || maps.EqualFunc(all, w.seen, same) && time.Since(w.done) < libraryRound {
		return nil
	}
	again, err := w.round(ctx, all)
	if err != nil {
		e := &changefeed.Error{
			Stage: changefeed.StageSink, Code: changefeed.CodeTargetDown, Err: err,
			What: "function libraries or indexes don't reach namespace " + w.namespace,
		}
		if errors.Is(err, libraries.ErrOlder) {
			e.Code, e.Action = changefeed.CodeTargetConfig, "upgrade the target's nodes"
		}
		if errors.Is(err, libraries.ErrNoIndexes) {
			e.Code, e.Action = changefeed.CodeTargetConfig, "upgrade the target's nodes and its formats"
			e.What = "definitions of indexes don't reach namespace " + w.namespace
		}
		return e
	}
	if !again {
		w.seen, w.done = all, time.Now()
	}
	return nil
}

func (w *libraryWatch) round(ctx context.Context, all map[string]library.Library) (again bool, err error) {
	top, err := w.c.target.Recent(ctx, w.namespace)
	if err != nil {
		return false, err
	}
	w.carrier.From = libraries.Copied(w.namespace, all)
	w.carrier.To = libraries.Through(w.c.target, w.namespace, uint32(len(top.Partitions)), callWithin)
	return w.carrier.Round(ctx)
}
