package carry

import (
	"context"
	"errors"
	"maps"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/client/libraries"
	"github.com/zankv/zankv/cdc/event/library"
)

// RoundEvery is how often a Watch asks all partitions of both clusters, even if it has seen no change.
const RoundEvery = 10 * time.Second

// Watch decides when a Carrier makes a round. It is for one goroutine.
type Watch struct {
	Carrier
	// Err is the error of the last round.
	Err error

	// seen are the versions before the last round, and done is when that round ended.
	seen  library.Set
	done  time.Time
	again bool
}

// Look makes a round if one is due, and reports that. first has the versions of the source's first partition.
func (w *Watch) Look(ctx context.Context, first library.Set) (made bool) {
	if !w.again && maps.Equal(first, w.seen) && time.Since(w.done) < RoundEvery {
		return false
	}
	if w.again, w.Err = false, nil; len(first) > 0 { // most namespaces never have a library
		w.again, w.Err = w.Round(ctx)
	}
	w.again = w.again || w.Err != nil && !errors.Is(w.Err, libraries.ErrNoIndexes)
	w.seen, w.done = first, time.Now()
	return true
}

// Trouble describes the error of a round towards a target. code is for errors that may pass.
func Trouble(err error, target string, code changefeed.Code) *changefeed.Error {
	e := &changefeed.Error{
		Stage: changefeed.StageSink, Code: code, Err: err, What: "function libraries or indexes don't reach " + target,
	}
	if errors.Is(err, libraries.ErrOlder) {
		e.Code = changefeed.CodeTargetConfig
		e.Action = "upgrade the nodes of both clusters, or load the libraries in the target yourself"
	} else if errors.Is(err, libraries.ErrNoIndexes) {
		e.Code, e.What = changefeed.CodeTargetConfig, "definitions of indexes don't reach "+target
		e.Action = "upgrade the target's nodes and its formats"
	}
	return e
}
