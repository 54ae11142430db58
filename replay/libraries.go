package replay

import (
	"context"
	"errors"
	"maps"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/client/libraries"
	"github.com/zankv/zankv/cdc/event/library"
	"github.com/zankv/zankv/cluster/peer/carry"
)

const (
	// The source's first partition is asked for its libraries every libraryLook. All partitions of both
	// clusters are asked after a change there, and every libraryRound.
	libraryLook  = 500 * time.Millisecond
	libraryRound = 10 * time.Second
	// libraryFailures is the number of rounds in a row that may fail before the changefeed warns.
	libraryFailures = 4
)

// libraryWatch carries the libraries of functions and the definitions of indexes, beside the writer of
// the source's first partition.
type libraryWatch struct {
	w       *Writer
	carrier carry.Carrier
	// seen are the first partition's versions before the last round, and done is when that round ended.
	seen     library.Set
	done     time.Time
	again    bool
	failures int
}

// startLibraries starts the goroutine that carries libraries, if that is this writer's duty. partitions
// is the target's number of partitions.
func (w *Writer) startLibraries(partitions uint32) {
	source, ok := w.sink.confirm.(*Client)
	if !ok || w.target.Partition != 0 {
		return
	}
	watch := &libraryWatch{w: w, again: true, carrier: carry.Carrier{
		From: libraries.Through(source.cluster, w.target.Spec.Namespace, w.target.Partitions, callTimeout),
		To:   libraries.Through(w.sink.client.cluster, w.sink.namespace, partitions, callTimeout),
	}}
	w.work.Go(func() {
		defer w.meter.Doubt.Store(nil)
		for wait.For(w.ctx, watch.look(w.ctx)) == nil {
		}
	})
}

// look makes a round if one is due. It returns the time until the next look.
func (l *libraryWatch) look(ctx context.Context) time.Duration {
	first, err := l.carrier.From.Read(ctx, 0)
	if err != nil {
		return libraryLook // the stream of this partition reports the source's trouble
	}
	if l.again || !maps.Equal(first.Versions, l.seen) || time.Since(l.done) >= libraryRound {
		l.again, err = l.round(ctx, first.Versions)
		l.seen, l.done = first.Versions, time.Now()
		l.report(ctx, err)
	}
	if first.Older || errors.Is(err, libraries.ErrOlder) { // each look at such a node opens a snapshot
		return libraryRound
	}
	return libraryLook
}

func (l *libraryWatch) round(ctx context.Context, first library.Set) (again bool, err error) {
	if len(first) == 0 { // most namespaces never have a library
		return false, nil
	}
	again, err = l.carrier.Round(ctx)
	return again || err != nil && !errors.Is(err, libraries.ErrNoIndexes), err
}

// report makes the changefeed warn while libraries can't be carried.
func (l *libraryWatch) report(ctx context.Context, err error) {
	w := l.w
	if err == nil || ctx.Err() != nil {
		l.failures = 0
		w.meter.Doubt.Store(nil)
		return
	}
	e := &changefeed.Error{
		Stage: changefeed.StageSink, Code: judge(err).code, Err: err,
		What: "function libraries or indexes don't reach " + w.sink.where(),
	}
	if l.failures++; errors.Is(err, libraries.ErrOlder) {
		e.Code = changefeed.CodeTargetConfig
		e.Action = "upgrade the nodes of both clusters, or load the libraries in the target yourself"
	} else if errors.Is(err, libraries.ErrNoIndexes) {
		e.Code, e.What = changefeed.CodeTargetConfig, "definitions of indexes don't reach "+w.sink.where()
		e.Action = "upgrade the target's nodes and its formats"
	} else if l.failures < libraryFailures {
		return
	}
	if w.meter.Doubt.Swap(e) == nil {
		w.sink.log.Warn("replay: function libraries or indexes aren't replicated",
			"namespace", w.target.Spec.Namespace, "peer", w.peer, "err", err)
	}
}
