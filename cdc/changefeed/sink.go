package changefeed

import (
	"context"
	"errors"

	"github.com/zankv/zankv/cdc/event"
)

// Target describes a partition of a changefeed to its sink.
type Target struct {
	Spec       *Spec
	Cluster    string
	Partition  uint32
	Partitions uint32 // number of the namespace's partitions
	// Lineage is nil unless the namespace has grown since the changefeed's stream began.
	Lineage *Lineage
	// Epoch is that of the owner's claim.
	Epoch uint64
	// Rewind says that the starting point was set by hand. The writer then accepts everything, even
	// events that the stream already has. Its Durable reports nothing until it has written
	// something.
	Rewind bool
	// Acknowledged is the checkpoint, if a sink has acknowledged it, and otherwise zero. Store is that
	// sink's Resume.Store.
	Acknowledged Reached
	Store        string
	// Receipts is Progress.Receipts.
	Receipts string
	// Inherited is Progress.Inherited. The writer leaves out the changes that it has.
	Inherited *Inherited
	// Redefined says that the sink's records of States may be those of a definition with another format.
	Redefined bool
	// Budget bounds the bytes that the writer holds. The writer counts in Meter.
	Budget *Budget
	Meter  *Meter
	// Owned returns nil if the owner's claim still stood after the call began. It waits while the
	// registry can't be reached. nil: the sink needn't ask.
	Owned func(ctx context.Context) error
	// States reads the present content of keys, in ascending order, from a state that has at least
	// the changes up to a position. Keys that don't exist have no rows. It is for records of States.
	States func(ctx context.Context, keys [][]byte, atLeast event.Position) (Rows, error)
	// Leftovers sets Progress.Leftovers, and returns nil when that is saved. nil: nobody is told.
	Leftovers func(ctx context.Context, why string) error
}

// ErrNeedsState is returned by Writer.Event for an event that the sink's records can't express. The
// writer hasn't failed: it goes on with a snapshot that includes the event.
var ErrNeedsState = errors.New("changefeed: a snapshot has to replace the event")

// Sink is the destination of a changefeed. One Sink serves all partitions of one changefeed in one
// process. Its methods may be called from any goroutine.
type Sink interface {
	// Open takes over a partition for the owner with the given epoch, and creates a missing topic
	// or folder. After it returns, an owner with a lower epoch can't append anything after the end
	// that Resume reports. Errors are *Error.
	Open(ctx context.Context, t Target) (Writer, error)
	Close() error
}

// RemoteSink is a Sink that can be tried before anything is written.
type RemoteSink interface {
	// Check returns an *Error if the sink can't take that many partitions of a namespace at the moment.
	Check(ctx context.Context, cluster, namespace string, partitions uint32) error
}

// ExclusiveSink is a Sink whose places take only one changefeed.
type ExclusiveSink interface {
	// Places names, for people, where the partitions of a namespace are written. It does no I/O.
	Places(cluster, namespace string, partitions uint32) []string
}

// BrokerSink is a Sink whose slowness and losses are reported with StageBroker instead of StageSink.
type BrokerSink interface {
	// IsBroker only marks the type.
	IsBroker()
}

// Resume describes where a sink's stream of a partition ends.
type Resume struct {
	// Known is false if the sink holds nothing of this partition. The start then comes from the
	// checkpoint or the definition.
	Known bool
	// After is the position after which reading continues: an event's or a bookmark's. If the last
	// event is incomplete, After is the event before it, and the writer skips the part that is
	// already there.
	After event.Position
	// Chain is the chain at After if ChainKnown is set.
	Chain      event.Chain
	ChainKnown bool
	// History is the history of After; zero if unknown.
	History event.History
	// Time is the time of After on the events' clock; 0 if unknown.
	Time int64
	// InSnapshot says that the stream ends within a snapshot of the state, which must be started
	// again. After is then the last position before the snapshot.
	InSnapshot bool
	// Why explains to people why a snapshot is needed, unless it only continues one that broke off.
	Why string
	// Decides says that After wins even over a checkpoint that was set by hand, because the sink
	// keeps its position together with its data.
	Decides bool
	// Sparse says that the sink stores no heartbeats. What it acknowledged may then reach further than
	// After, and the checkpoint tells how far.
	Sparse bool
	// Lags says that After may lie before the checkpoint although the sink lost nothing. Reading
	// continues at After all the same, because that also repairs a loss.
	Lags bool
	// Expired says that nothing is Known because the sink's retention removed everything. Otherwise
	// a sink that had acknowledged events and holds none has lost them.
	Expired bool
	// Lost describes acknowledged state records that the sink lacks; "" if there are none. A snapshot repairs that,
	// and EndSnapshot then returns only when it is durable.
	Lost string
	// Inherits says that nothing is Known, and that the sink's readers keep the keys of the partition's ancestors.
	// So a growth needs no snapshot.
	Inherits bool
	// Inherited is set if the changefeed takes a stream of Changes over, and has written nothing yet.
	Inherited *Inherited
	// Store identifies the store that holds the stream, such as a topic by its id. If it changes
	// under the same URI, the store was deleted and created again. It is "" if the sink can't tell.
	Store string
	// MostBytes is the size above which the writer has no use for a key's content; 0 if there is none.
	// It becomes Want.MostBytes of all reads of the state.
	MostBytes uint64
}

// Reached describes how far a writer is.
type Reached struct {
	Position event.Position
	Chain    event.Chain
	History  event.History
	Time     int64
}

// Writer writes the stream of one partition. It is for one goroutine, except that Durable and
// Failed may be called from any. It doesn't keep its arguments: it copies or encodes them before it
// returns. A call waits while the budget is used up.
//
// Writing is asynchronous. nil promises that a call's data was accepted, not that it was written.
// The first failure closes Failed, and every later call returns it, as an *Error. The owner then
// closes the writer and opens another one.
type Writer interface {
	// Resume returns where the stream ended when the writer was opened.
	Resume() Resume
	// Event accepts the next event. If the stream already has the event or a part of it, the writer
	// skips that.
	Event(ctx context.Context, st *event.Stamp, ev *event.Event, names event.Names) error
	// Heartbeat accepts a report that everything up to position was delivered. last is the last
	// event.
	Heartbeat(ctx context.Context, position event.Position, last *event.Stamp, time int64) error
	// BeginSnapshot starts a snapshot because the stream lost its place in the log. The events
	// between the last one and base are missing. The state at base follows through Rows, and then
	// EndSnapshot and the events after base. Each mutation of a row writes a whole key or adds to
	// one.
	BeginSnapshot(ctx context.Context, base *Base) error
	Rows(ctx context.Context, ev *event.Event, names event.Names) error
	EndSnapshot(ctx context.Context) error
	// Flush starts writing everything that was accepted, without waiting for more.
	Flush(ctx context.Context) error
	// Durable returns the position up to which the sink has everything durably.
	Durable() Reached
	// Failed is closed at the first failure, which Err returns.
	Failed() <-chan struct{}
	Err() error
	// Close closes the writer and drops everything that isn't written yet. To lose nothing, call
	// Flush first and wait for Durable.
	Close() error
}

// StateWriter is a Writer that can continue a snapshot that broke off, or that needs tombstones in
// it.
type StateWriter interface {
	// Wants describes the next snapshot. The caller fills in AtLeast.
	Wants() Want
	// GoOn returns the position after which the stream continues once a snapshot of base is
	// complete. That is base, unless the keys up to Wants().AfterKey come from an earlier snapshot.
	GoOn(base event.Position) event.Position
}
