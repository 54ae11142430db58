package replay

import (
	"errors"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/client/libraries"
	"github.com/zankv/zankv/cluster/peer/carry"
)

const (
	// libraryLook is how often the source's first partition is asked for its libraries.
	libraryLook = 500 * time.Millisecond
	// libraryFailures is the number of rounds in a row that may fail before the changefeed warns.
	libraryFailures = 4
)

// startLibraries starts the goroutine that carries libraries of functions and definitions of indexes, if this is
// the writer of the source's first partition. partitions is the target's number of partitions.
func (w *Writer) startLibraries(partitions uint32) {
	source, ok := w.sink.confirm.(*Client)
	if !ok || w.target.Partition != 0 {
		return
	}
	watch := &carry.Watch{Carrier: carry.Carrier{
		From: libraries.Through(source.cluster, w.target.Spec.Namespace, w.target.Partitions, callTimeout),
		To:   libraries.Through(w.sink.client.cluster, w.sink.namespace, partitions, callTimeout),
	}}
	w.work.Go(func() {
		defer w.meter.Doubt.Store(nil)
		for failures, pause := 0, time.Duration(0); wait.For(w.ctx, pause) == nil; {
			pause = libraryLook
			first, err := watch.From.Read(w.ctx, 0)
			if err != nil {
				continue // the stream of this partition reports the source's trouble
			}
			if watch.Look(w.ctx, first.Versions) {
				failures = w.reportLibraries(watch.Err, failures)
			}
			if first.Older || errors.Is(watch.Err, libraries.ErrOlder) { // each look at such a node opens a snapshot
				pause = carry.RoundEvery
			}
		}
	})
}

// reportLibraries makes the changefeed warn while libraries can't be carried. It counts the failures in a row.
func (w *Writer) reportLibraries(err error, failures int) int {
	if err == nil || w.ctx.Err() != nil {
		w.meter.Doubt.Store(nil)
		return 0
	}
	e := carry.Trouble(err, w.sink.where(), judge(err).code)
	if failures++; (e.Action != "" || failures >= libraryFailures) && w.meter.Doubt.Swap(e) == nil {
		w.sink.log.Warn("replay: function libraries or indexes aren't replicated",
			"namespace", w.target.Spec.Namespace, "peer", w.peer, "err", err)
	}
	return failures
}
