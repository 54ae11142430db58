package message

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
)

// Options configure a Writer.
type Options struct {
	Target changefeed.Target
	// Appender belongs to the writer, which closes it.
	Appender Appender
	// Auditor may be nil.
	Auditor Auditor
	// Tail is the end of the existing stream. If Target.Rewind is set, the writer doesn't continue
	// there. Tail then only determines the result of Resume, and an unreadable Tail is no error.
	Tail Tail
	// Tombstones asks for a tombstone after each change that removes a key.
	Tombstones bool
	// Compacted says that the sink keeps only the last message of each key.
	Compacted bool
	// StateHeartbeats asks for heartbeats beside records of state. The sink keeps them apart, because
	// readers of such records understand nothing else.
	StateHeartbeats bool
	// StateBytes bounds a record of state in sinks other than Kafka, whose messages may be far larger
	// than is worth reading for each change. 0 means DefaultStateBytes.
	StateBytes int
	// BatchBytes is the maximum of Batch.Bytes, unless a single message is larger. 0 means
	// DefaultBatchBytes.
	BatchBytes int
	// Linger is the minimum time between the starts of two appends if the second batch isn't full.
	// Many small appends cost the sink, and this process, more than their content. The first batch
	// after a pause is appended at once. If the sink takes long to answer, batches linger longer:
	// see lingering. 0 means no lingering.
	Linger time.Duration
}

// DefaultLinger is a good Options.Linger for sinks that sync or answer over a network.
const DefaultLinger = 3 * time.Millisecond

// mostDigests is the maximum number of digests in one message. digestBytes is the length of one
// digest in a line.
const (
	mostDigests = 1000
	digestBytes = 67
)

// DefaultStateBytes is the default of Options.StateBytes, and MostStateBytes its maximum.
const (
	DefaultStateBytes = 1 << 20
	MostStateBytes    = 256 << 20
)

// DefaultBatchBytes is the default of Options.BatchBytes.
const DefaultBatchBytes = 1 << 20

// Writer is the changefeed.Writer of sinks of messages.
//
// Memory. Half of the Budget is divided into shares, one for each writer. The other half is common
// to all. The writer's batches stay within its Share: one that is being appended, one that is
// ready, and one that is being filled. Each is limited to half of the share and to
// Options.BatchBytes. So the writer never waits for another writer, only for its own sink.
//
// A line that is larger than the share waits for room in the common half, after all earlier
// messages were queued. A line that is larger than the common half passes through it alone. Arenas
// grow as they fill, so a batch takes up to a quarter more memory than is counted.
//
// Two goroutines: the caller fills batches, and the sender appends them. They exchange batches
// through mu.queue.
type Writer struct {
	target     changefeed.Target
	meter      *changefeed.Meter
	share      *changefeed.Share
	appender   Appender
	auditor    Auditor
	matcher    *Matcher
	debezium   bool
	digests    bool
	tombstones bool
	compacted  bool
	large      changefeed.Large
	masks      *masks // nil if nothing is hidden
	maxBytes   int
	batchBytes int
	resume     changefeed.Resume

	// State of the filling goroutine: the end of the stream so far.
	end        streamEnd
	ignoredEnd streamEnd // the end that Target.Rewind ignores; a snapshot may still continue from it
	started    bool      // the writer has written something since it was opened
	reached    changefeed.Reached
	chain      bool // reached.Chain is known
	snap       snapshotState
	run        []event.Digest // digests of the mutations that are being left out
	cur        *batch
	// fixed is an upper bound for the length of a line, without its elements and the keys and
	// values that a user gave. elementBytes is an upper bound for the additional length of each
	// element.
	fixed, elementBytes int
	digestsPerLine      int
	scratch             event.Scratch
	lines               event.Lines
	counts              counts
	states              *states // nil unless the records are changefeed.States

	mu struct {
		sync.Mutex
		queue   []*batch // batches ready for the sender, oldest first
		busy    bool     // a batch is being appended
		durable changefeed.Reached
		receipt event.Position // see checkReceipt
		// trailing is progress without messages since the batch that is being appended.
		trailing *changefeed.Reached
		err      error
		closed   bool
	}
	// predecessor is for the first line of a stream that was taken over; otherwise nil.
	predecessor *event.Predecessor

	limit    limiter
	lingers  time.Duration
	began    time.Time     // used by the sender: when it took the last batch
	took     time.Duration // used by the sender: moving average of the appends' durations
	wake     chan struct{} // tells the sender to look at the queue
	progress chan struct{} // tells the filling goroutine that the sender took or finished a batch
	failed   chan struct{}
	ended    atomic.Bool // failed, or closed
	stop     context.CancelFunc
	done     chan struct{}
}

// NewWriter returns a writer that continues a partition's stream at o.Tail. An error is a
// *changefeed.Error, and the Appender is then closed.
func NewWriter(ctx context.Context, o Options) (*Writer, error) {
	w, err := newWriter(o)
	if err != nil {
		return nil, errors.Join(err, o.Appender.Close())
	}
	running, stop := context.WithCancel(context.WithoutCancel(ctx))
	w.stop = stop
	go w.send(running)
	return w, nil
}

func newWriter(o Options) (*Writer, error) {
	spec := o.Target.Spec
	matcher, err := Compile(spec.Filter, o.Target.Cluster)
	if err != nil {
		return nil, &changefeed.Error{Stage: changefeed.StageDecode, Code: changefeed.CodeSinkConfig, Final: true,
			What: "the changefeed's filter can't be used", Action: "update the changefeed's filter", Err: err}
	}
	hidden, err := compileMasks(spec)
	if err != nil {
		return nil, err
	}
	at, err := o.Tail.read(o.Tombstones)
	if err != nil && !o.Target.Rewind {
		return nil, err
	}
	at.resume.Expired, at.resume.Inherits, at.resume.Store = o.Tail.Expired, o.Tail.Inherits, o.Tail.Store
	w := &Writer{target: o.Target, appender: o.Appender, matcher: matcher, debezium: spec.Format == changefeed.Debezium, digests: spec.Digests,
		tombstones: o.Tombstones, compacted: o.Compacted, large: spec.FittingLarge(), masks: hidden, maxBytes: max(o.Appender.MaxBytes(), MinMaxBytes), batchBytes: o.BatchBytes, resume: at.resume, end: at,
		wake: make(chan struct{}, 1), progress: make(chan struct{}, 1), failed: make(chan struct{}), done: make(chan struct{})}
	w.chain, w.lines.PlainKeys = at.resume.ChainKnown, spec.PlainKeys
	w.reached = changefeed.Reached{Position: at.resume.After, Chain: at.resume.Chain, History: at.resume.History, Time: at.resume.Time}
	if o.Tail.Inherits {
		w.reached = inherited(&o.Target)
	}
	if o.Target.Rewind {
		w.ignoredEnd = at
		w.end, w.chain, w.reached = streamEnd{}, false, changefeed.Reached{}
	}
	w.mu.durable = w.reached
	w.setDefaults()
	w.masks.countIn(w.meter)
	w.share = w.target.Budget.Join()
	w.limit.rate.PerSecond, w.lingers = spec.BandwidthBytes, o.Linger
	w.meter.Linger.Store(int64(o.Linger))
	w.elementBytes = 60 + 6*len(o.Target.Cluster)
	w.fixed = 900 + 6*(4*len(o.Target.Cluster)+len(spec.Namespace))
	if spec.Records == changefeed.States {
		w.openStates(&o)
	}
	w.auditor, w.resume.Lost = o.Auditor, o.Tail.Lost
	w.checkReceipt()
	w.takeOver(&o)
	w.digests = w.digests || w.target.Inherited != nil && spec.Filter.IsZero() // the chain stays verifiable
	w.digestsPerLine = min(max((w.maxBytes-w.fixed)/digestBytes, 1), mostDigests)
	return w, nil
}

func (w *Writer) setDefaults() {
	if w.batchBytes <= 0 {
		w.batchBytes = DefaultBatchBytes
	}
	if w.target.Budget == nil {
		w.target.Budget = changefeed.NewBudget(64 << 20)
	}
	if w.meter = w.target.Meter; w.meter == nil {
		w.meter = new(changefeed.Meter)
	}
}

// Resume returns where the stream ended when the writer was opened.
func (w *Writer) Resume() changefeed.Resume { return w.resume }

// Durable returns the progress up to which the sink has everything durably.
func (w *Writer) Durable() changefeed.Reached {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.mu.durable
}

// Failed returns a channel that is closed at the first failure.
func (w *Writer) Failed() <-chan struct{} { return w.failed }

// Err returns the first failure, a *changefeed.Error, or nil if there is none.
func (w *Writer) Err() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.mu.err
}

// fail records the first failure and returns it.
func (w *Writer) fail(err error) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.mu.err != nil {
		return w.mu.err
	}
	var failure *changefeed.Error
	if !errors.As(err, &failure) {
		failure = &changefeed.Error{Stage: changefeed.StageSink, Code: changefeed.CodeInternal, What: "the sink failed", Err: err,
			Action: "it is tried again; if that continues report it with the log"}
	}
	w.mu.err = failure
	w.ended.Store(true)
	close(w.failed)
	return failure
}

// Close ends the writer and drops the messages that weren't written. It cancels the running append,
// waits for it to return, and closes the Appender.
func (w *Writer) Close() error {
	w.mu.Lock()
	again := w.mu.closed
	w.mu.closed = true
	w.ended.Store(true)
	if w.mu.err == nil {
		w.mu.err = &changefeed.Error{Stage: changefeed.StageNone, Code: changefeed.CodeInternal, What: "the writer was closed", Action: "open another one"}
	}
	w.mu.Unlock()
	if again {
		<-w.done
		return nil
	}
	w.stop()
	<-w.done
	w.dropAll()
	w.share.Leave()
	w.counts.publish(w.meter)
	if err := w.appender.Close(); err != nil {
		return fmt.Errorf("changefeed %s, partition %d: close the sink's stream: %w", w.target.Spec.ID, w.target.Partition, err)
	}
	return nil
}

// dropAll drops the batches that weren't written.
func (w *Writer) dropAll() {
	w.mu.Lock()
	queue := w.mu.queue
	w.mu.queue = nil
	w.mu.Unlock()
	if w.cur != nil {
		queue = append(queue, w.cur)
		w.cur = nil
	}
	for _, b := range queue {
		w.release(b)
	}
}

// Flush starts the writing of all accepted events without waiting for more.
func (w *Writer) Flush(ctx context.Context) error {
	if err := w.usable(); err != nil {
		return err
	}
	if w.states != nil {
		if err := w.flushStates(ctx); err != nil {
			return err
		}
	}
	w.counts.publish(w.meter)
	if w.cur != nil && len(w.cur.Messages) > 0 {
		w.cur.flushed = true
		w.enqueue()
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	reached := w.reached
	switch n := len(w.mu.queue); {
	case n > 0:
		w.mu.queue[n-1].Last = reached
	case w.mu.busy:
		w.mu.trailing = &reached
	default:
		w.mu.durable = reached
	}
	return nil
}
