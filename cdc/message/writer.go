package message

import (
	"context"
	"errors"
	"fmt"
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
// The Writer encodes changes itself, and leaves records of state to a stateWriter. Both give their
// messages to the filler, on the caller's goroutine. The sender appends the batches on another one.
type Writer struct {
	target  changefeed.Target
	resume  changefeed.Resume
	auditor Auditor
	sender  *sender
	out     *filler
	states  *stateWriter // nil unless the records are changefeed.States

	matcher    *Matcher
	debezium   bool
	digests    bool
	tombstones bool
	compacted  bool
	large      changefeed.Large
	fixed      int // see fixedBytes
	// elementBytes is an upper bound for the length that each element adds to a line.
	elementBytes   int
	digestsPerLine int

	// The end of the stream of changes so far.
	end        streamEnd
	ignoredEnd streamEnd // the end that Target.Rewind ignores; a snapshot may still continue from it
	started    bool      // the writer has written something since it was opened
	chain      bool      // out.reached.Chain is known
	snap       snapshotState
	// predecessor is for the first line of a stream that was taken over; otherwise nil.
	predecessor *event.Predecessor

	scratch event.Scratch
	lines   event.Lines
}

// fixedBytes returns an upper bound for the length of a line, without its elements, keys and values.
func fixedBytes(t *changefeed.Target) int { return 900 + 6*(4*len(t.Cluster)+len(t.Spec.Namespace)) }

// NewWriter returns a writer that continues a partition's stream at o.Tail. An error is a
// *changefeed.Error, and the Appender is then closed.
func NewWriter(ctx context.Context, o Options) (*Writer, error) {
	o.setDefaults()
	w, err := newWriter(&o)
	if err != nil {
		return nil, errors.Join(err, o.Appender.Close())
	}
	receipt := checkReceipt(&w.resume, o.Target.Receipts)
	w.takeOver(&o)
	w.digests = w.digests || w.target.Inherited != nil && o.Target.Spec.Filter.IsZero() // the chain stays verifiable
	w.sender.start(ctx, w.out.reached, receipt, o.Auditor)
	return w, nil
}

func (o *Options) setDefaults() {
	if o.BatchBytes <= 0 {
		o.BatchBytes = DefaultBatchBytes
	}
	if o.Target.Budget == nil {
		o.Target.Budget = changefeed.NewBudget(64 << 20)
	}
	if o.Target.Meter == nil {
		o.Target.Meter = new(changefeed.Meter)
	}
}

func newWriter(o *Options) (*Writer, error) {
	t, spec := &o.Target, o.Target.Spec
	matcher, err := Compile(spec.Filter, t.Cluster)
	if err != nil {
		return nil, &changefeed.Error{Stage: changefeed.StageDecode, Code: changefeed.CodeSinkConfig, Final: true,
			What: "the changefeed's filter can't be used", Action: "update the changefeed's filter", Err: err}
	}
	hidden, err := compileMasks(spec)
	if err != nil {
		return nil, err
	}
	hidden.countIn(t.Meter)
	end, err := o.Tail.read(o.Tombstones)
	if err != nil && !t.Rewind {
		return nil, err
	}
	memory := &quota{budget: t.Budget, share: t.Budget.Join(), meter: t.Meter}
	w := &Writer{
		target: *t, auditor: o.Auditor, sender: newSender(o.Appender, memory, spec.BandwidthBytes, o.Linger),
		matcher: matcher, debezium: spec.Format == changefeed.Debezium, digests: spec.Digests,
		tombstones: o.Tombstones, compacted: o.Compacted, large: spec.FittingLarge(),
		fixed: fixedBytes(t), elementBytes: 60 + 6*len(t.Cluster),
	}
	w.out = &filler{
		sender: w.sender, quota: memory, maxBytes: max(o.Appender.MaxBytes(), MinMaxBytes), batchBytes: o.BatchBytes,
	}
	w.lines.PlainKeys = spec.PlainKeys
	w.digestsPerLine = min(max((w.out.maxBytes-w.fixed)/digestBytes, 1), mostDigests)
	w.continueAt(end, &o.Tail)
	if spec.Records == changefeed.States {
		w.states = newStateWriter(o, w.out, matcher, hidden)
		w.states.amend(&w.resume)
	}
	return w, nil
}

// continueAt sets the end of the stream, which was read from tail.
func (w *Writer) continueAt(end streamEnd, tail *Tail) {
	r := &end.resume
	r.Expired, r.Inherits, r.Store, r.Lost = tail.Expired, tail.Inherits, tail.Store, tail.Lost
	w.resume = *r
	if w.target.Rewind {
		w.ignoredEnd = end
		return
	}
	w.end, w.chain = end, r.ChainKnown
	w.out.reached = changefeed.Reached{Position: r.After, Chain: r.Chain, History: r.History, Time: r.Time}
	if tail.Inherits {
		w.out.reached = inherited(&w.target)
	}
}

// Resume returns where the stream ended when the writer was opened.
func (w *Writer) Resume() changefeed.Resume { return w.resume }

// Durable returns the progress up to which the sink has everything durably.
func (w *Writer) Durable() changefeed.Reached {
	durable, _ := w.sender.acknowledged()
	return durable
}

// Failed returns a channel that is closed at the first failure.
func (w *Writer) Failed() <-chan struct{} { return w.sender.failed }

// Err returns the first failure, a *changefeed.Error, or nil if there is none.
func (w *Writer) Err() error { return w.sender.failure() }

// Hurry implements changefeed.HurriedWriter.
func (w *Writer) Hurry() { w.sender.hurry() }

// Flush starts the writing of all accepted events without waiting for more.
func (w *Writer) Flush(ctx context.Context) error {
	if err := w.sender.usable(); err != nil {
		return err
	}
	if w.states != nil {
		if err := w.states.flush(ctx); err != nil {
			return err
		}
	}
	w.out.flush()
	return nil
}

// Close ends the writer and drops the messages that weren't written. It cancels the running append,
// waits for it to return, and closes the Appender.
func (w *Writer) Close() error {
	if first := w.sender.close(); !first {
		return nil
	}
	w.out.close()
	w.out.quota.share.Leave()
	if err := w.sender.appender.Close(); err != nil {
		return fmt.Errorf("changefeed %s, partition %d: close the sink's stream: %w",
			w.target.Spec.ID, w.target.Partition, err)
	}
	return nil
}
