package worker

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/base/wakeup"
	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
)

// stopReason is why a worker has to stop.
type stopReason int32

const (
	stopShutdown stopReason = 1 // the process ends
	stopPaused   stopReason = 2
	stopRemoved  stopReason = 3
	stopChanged  stopReason = 4 // the definition changed
)

// worker runs one partition of a changefeed for the life of one claim.
type worker struct {
	o         *Options
	sinks     *sinks
	spec      *changefeed.Spec
	partition uint32
	planned   uint32 // the namespace's partitions as the manager has known them
	claim     changefeed.Claim
	log       *slog.Logger
	began     time.Time

	meter changefeed.Meter
	track track
	pace  pace
	live  atomic.Pointer[changefeed.Progress] // the progress as of the keeper's last round
	// broker says that the sink is a changefeed.BrokerSink.
	broker atomic.Bool
	// waiting is when the current wait for the feed began, in ns since 1970; 0 if there is none.
	waiting atomic.Int64
	// asked counts the calls of owns. confirmed is the last one that a save has answered.
	asked, confirmed atomic.Uint64

	// work ends when the claim is lost or stopping takes longer than StopWithin; nothing is written
	// after that. reading is its child and also ends when the worker has to stop.
	work        context.Context
	stopWriting context.CancelCauseFunc
	reading     context.Context
	stopReading context.CancelCauseFunc

	stop     chan struct{}
	stopOnce sync.Once
	reason   atomic.Int32
	watched  chan watched
	kick     chan struct{}

	mu struct {
		sync.Mutex
		writer   changefeed.Writer   // nil between attempts
		progress changefeed.Progress // the checkpoint, and whether it was set by hand
		health   health
		head     changefeed.Head
		headAt   time.Time // zero: head isn't known yet
		opened   time.Time // start of the current attempt, or the last failure
		// saved is the checkpoint that was saved last. held is the position after which the log was
		// asked to keep everything. Each has its chain.
		saved, held           event.Position
		savedChain, heldChain event.Chain
		// unheldAt is a position whose hold has failed; zero if the last one succeeded.
		unheldAt changefeed.Reached
		// stored is the whole progress that was saved last.
		stored changefeed.Progress
		// snapshotAfter is where the writer was when it began the snapshot of Progress.InSnapshot; nil
		// if it began none.
		snapshotAfter *event.Position
		// back says that the log's hold may lie after the checkpoint, because that moved back. The
		// hold must then be removed and set again.
		back   bool
		unheld int // failed attempts in a row to set the hold
		// stale is the position that the writer reported before a rewind. Ignore it until it
		// changes.
		stale changefeed.Reached
		// resume is the current writer's. Its Store goes into the checkpoint as soon as the
		// checkpoint describes that store.
		resume changefeed.Resume
	}
	keeper keeper
	// asksAgain says that the source has answered a question for the end of its log.
	asksAgain bool
}

// watched is a writer together with the function that ends its attempt.
type watched struct {
	writer changefeed.Writer
	cancel context.CancelCauseFunc
}

// newWorker returns the worker for a claim. It uses only the values of ctx: the worker ends after
// halt, or by itself.
func newWorker(ctx context.Context, o *Options, s *sinks, spec *changefeed.Spec, partition uint32, claim changefeed.Claim) *worker {
	w := &worker{
		o: o, sinks: s, spec: spec, partition: partition, claim: claim, began: time.Now(),
		log:  o.Logger.With("changefeed", spec.ID, "namespace", spec.Namespace, "partition", partition, "epoch", claim.Epoch()),
		stop: make(chan struct{}), watched: make(chan watched), kick: make(chan struct{}, 1),
	}
	w.work, w.stopWriting = context.WithCancelCause(context.WithoutCancel(ctx))
	w.reading, w.stopReading = context.WithCancelCause(w.work)
	p := claim.Progress()
	w.mu.progress = changefeed.Progress{Position: p.Position, Chain: p.Chain, History: p.History, Time: p.Time, Store: p.Store, Forced: p.Forced, Snapshot: p.Snapshot, Began: p.Began}
	w.mu.progress.InSnapshot, w.mu.progress.Leftovers, w.mu.progress.Gap = p.InSnapshot, p.Leftovers, p.Gap
	w.mu.stored, w.mu.progress.Receipts = p, p.Receipts
	w.mu.progress.Revision, w.mu.progress.Inherited = p.Revision, p.Inherited
	matches := make([]atomic.Uint64, len(spec.Masks))
	w.meter.MaskMatches = &matches
	for i := range min(len(spec.Masks), len(p.MaskMatches)) {
		matches[i].Store(p.MaskMatches[i])
	}
	// until the sink is reached, the lag counts from the last owner's checkpoint
	w.track.restart(p.Position, cmp.Or(p.Time, spec.Created))
	live := w.mu.progress
	live.State, live.Owner, live.Epoch, live.Generation, live.Figures.HeadroomBytes = changefeed.Normal, o.Process, claim.Epoch(), spec.Generation, -1
	w.live.Store(&live)
	return w
}

// halt asks the worker to flush, save and stop, and doesn't wait for it. Only the first reason
// counts.
func (w *worker) halt(reason stopReason) {
	w.stopOnce.Do(func() {
		w.reason.Store(int32(reason))
		close(w.stop)
	})
}

// run runs the partition until the worker ends, then releases the claim.
func (w *worker) run() {
	w.log.Info("a changefeed's partition was taken over", "position", w.mu.progress.Position.String())
	var group sync.WaitGroup
	others, end := context.WithCancel(w.work)
	for what, f := range map[string]func(context.Context){"watcher": w.watch, "keeper": w.keep, "scout": w.pollLogHead} {
		group.Go(func() {
			if err := w.guard("the "+what, func() error { f(others); return nil }); err != nil {
				w.stopReading(err)
			}
		})
	}
	err := w.attempts()
	end()
	group.Wait()
	w.saveFinal(err)
	w.stopWriting(errStop)
	w.release()
}

// watch cancels the contexts when the claim is lost, the worker has to stop, or the writer fails.
func (w *worker) watch(ctx context.Context) {
	stop := w.stop
	var late <-chan time.Time
	var current watched
	var failed <-chan struct{}
	for {
		select {
		case <-ctx.Done():
			return
		case <-w.claim.Lost():
			w.stopWriting(errLost)
			return
		case <-stop:
			w.stopReading(errStop)
			stop = nil
			timer := time.NewTimer(w.o.StopWithin)
			defer timer.Stop()
			late = timer.C
		case <-late:
			w.stopWriting(errLate)
			return
		case current = <-w.watched:
			failed = current.writer.Failed()
		case <-failed:
			current.cancel(ended(w.reading, asError(current.writer.Err())))
			failed = nil
		}
	}
}

// attempts makes one attempt after the other until something ends the worker, and returns the
// reason.
func (w *worker) attempts() error {
	for {
		err := w.guard("the worker", w.attempt)
		if end := w.judge(err); end != nil {
			return end
		}
		if err := w.pause(w.reading); err != nil {
			return err
		}
	}
}

// judge returns the reason to end the worker after an attempt failed with err, or nil for another
// attempt.
func (w *worker) judge(err error) error {
	if w.work.Err() != nil {
		return context.Cause(w.work)
	}
	if errors.Is(err, errFinished) {
		return errFinished
	}
	e := asError(err)
	if e.Final && e.Code != changefeed.CodeFenced {
		return e
	}
	if w.reading.Err() != nil {
		return context.Cause(w.reading)
	}
	if e.Code == changefeed.CodeFenced {
		return e
	}
	w.failed(e)
	return nil
}

// failed records a failure after which another attempt follows.
func (w *worker) failed(e *changefeed.Error) {
	w.meter.Retries.Add(1)
	w.mu.Lock()
	h := &w.mu.health
	other := h.failure != nil && h.failure.Action != e.Action // the operator has to do something else
	h.fail(e, time.Now())
	w.mu.opened = time.Now()
	tries := h.tries
	w.mu.Unlock()
	if tries == 1 || tries == warnFailures || other {
		w.log.Warn("a changefeed hit an error", "stage", string(e.Stage), "code", string(e.Code), "tries", tries,
			"err", e, "action", troubleOf(w.spec.ID, w.advised(e)).Action)
	}
	w.wake()
}

func (w *worker) failingFor() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.mu.health.failure == nil {
		return 0
	}
	return time.Since(w.mu.health.since)
}

// pause waits before the next attempt, longer with each failure in a row.
func (w *worker) pause(ctx context.Context) error {
	w.mu.Lock()
	d := backoff(w.mu.health.tries)
	w.mu.Unlock()
	if wait.For(ctx, d) != nil {
		return context.Cause(ctx)
	}
	return nil
}

// backoff returns the pause after so many failures in a row.
func backoff(tries int) time.Duration {
	return wait.Backoff{First: backoffLeast, Longest: backoffMost, Jitter: true}.Pause(tries - 1)
}

// wake has the keeper run a round at once.
func (w *worker) wake() { wakeup.Send(w.kick) }

// saveFinal saves the final state of the partition.
func (w *worker) saveFinal(err error) {
	p := w.observe(time.Now())
	var cause *changefeed.Error
	switch {
	case errors.Is(err, errLost):
		w.log.Info("a changefeed's partition went to another process")
		return
	case errors.As(err, &cause) && cause.Code == changefeed.CodeFenced:
		w.log.Info("a changefeed's sink is another process's", "err", err)
		return
	case errors.Is(err, errFinished):
		p.State, p.Trouble = changefeed.Finished, nil
	case cause != nil:
		p.State, p.Trouble = changefeed.Failed, troubleOf(w.spec.ID, w.advised(cause))
		p.Trouble.Since = time.Now().UnixNano()
		w.log.Error("a changefeed's partition failed", "stage", string(cause.Stage), "code", string(cause.Code), "err", cause, "action", p.Trouble.Action)
	case stopReason(w.reason.Load()) == stopPaused:
		p.State, p.Trouble = changefeed.Paused, nil
	}
	w.live.Store(p)
	w.saveLast(p)
	if p.State == changefeed.Finished {
		w.endHold()
	} else if at, chain, due := w.holdDue(); due && (p.State == changefeed.Paused || p.State == changefeed.Failed) {
		w.hold(context.WithoutCancel(w.work), at, chain) // nobody moves it later, and the lag is measured from it
	}
	w.log.Info("a changefeed's partition was given up", "state", string(p.State), "position", p.Position.String(), "because", err)
}

// saveLast retries for as long as the claim stands, within a time limit. If it gives up, the next
// owner continues from the checkpoint before.
func (w *worker) saveLast(p *changefeed.Progress) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(w.work), 2*callTimeout)
	defer cancel()
	for tries := 1; ; tries++ {
		err := w.save(ctx, p)
		if err == nil || errors.Is(err, changefeed.ErrFenced) || errors.Is(err, changefeed.ErrNotFound) {
			return
		}
		timer := time.NewTimer(backoff(tries))
		select {
		case <-timer.C:
			continue
		case <-w.claim.Lost():
		case <-ctx.Done():
		}
		timer.Stop()
		w.log.Warn("a changefeed's last checkpoint wasn't saved; its next owner continues from the previous one",
			"err", err)
		return
	}
}

func (w *worker) release() {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(w.work), callTimeout)
	defer cancel()
	if err := w.claim.Release(ctx); err != nil {
		w.log.Warn("a claim wasn't released; another process takes over when its time has run out", "err", err)
	}
}
