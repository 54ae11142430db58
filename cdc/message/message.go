package message

import (
	"context"
	"slices"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/event"
)

// Kind is the kind of a message. The names are the values of the header `type`.
type Kind string

const (
	Change Kind = "change" // one mutation
	// Tombstone has no value and says that the key is gone. It is for compacted topics and follows
	// the change that removed the key.
	Tombstone Kind = "tombstone"
	Filtered  Kind = "filtered"  // digests of mutations that were left out
	Heartbeat Kind = "heartbeat" // the stream is complete up to Position
	// SnapshotBegin says that the events between the last one and Position are missing. The state
	// at Position follows.
	SnapshotBegin Kind = "snapshot-begin"
	SnapshotRow   Kind = "snapshot-row" // a key or a part of one
	SnapshotEnd   Kind = "snapshot-end" // all rows came
	// State tells a key's whole value (changefeed.States). Its Prev, Chain and History name the position
	// up to which the messages before it are complete. StateGone says that the key is gone. In Kafka
	// it has no value.
	State     Kind = "state"
	StateGone Kind = "state-gone"
	// StateClear says that all keys of the partition are gone, and StateHeartbeat that the records are
	// complete up to Position. Kafka has neither (changefeed.Spec.Keyed).
	StateClear     Kind = "state-clear"
	StateHeartbeat Kind = "state-heartbeat"
)

// OfStates reports whether messages of this kind belong to records of changefeed.States.
func (k Kind) OfStates() bool {
	return k == State || k == StateGone || k == StateClear || k == StateHeartbeat
}

var kinds = [...]Kind{
	event.LineChange: Change, event.LineFiltered: Filtered, event.LineHeartbeat: Heartbeat, event.LineSnapshotBegin: SnapshotBegin,
	event.LineSnapshotRow: SnapshotRow, event.LineSnapshotEnd: SnapshotEnd,
}

// KindOf returns the kind of message for a kind of line.
func KindOf(k event.LineKind) Kind { return kinds[k] }

// IsLine reports whether messages of this kind carry a line or a part of one. That is true of all
// known kinds except tombstones.
func (k Kind) IsLine() bool {
	return slices.Contains(kinds[:], k)
}

// Message is one message of a stream. Its slices belong to the batch.
type Message struct {
	Kind Kind
	// Key is the Redis key. It is nil in messages about the stream itself and in removals of a
	// range. A key that is too long for a message is replaced by its hash: see ShortKey. Value is
	// the line without its line feed, or a part of it; nil in tombstones.
	Key, Value []byte
	// Position is the position of the event, the heartbeat or the snapshot. Seq is the mutation's
	// number (of filtered mutations, the number of the first), and Of is the number of mutations in
	// the event. For a row, Seq is its number and Of is 0.
	Position event.Position
	Seq, Of  uint32
	// Prev is the position of the event before, or the last event for a heartbeat. Chain is the
	// chain at Position, or at Prev for a heartbeat. The line contains both as well. A sink with
	// headers writes them for messages whose Value isn't a whole line, so that Tail can tell where
	// the stream ends.
	Prev  event.Position
	Chain event.Chain
	// History is the history of the positions. The line contains it as well.
	History event.History
	// Offset is the offset of Value in a line of Total bytes. Total is 0 if Value is the whole
	// line.
	Offset, Total uint64
	// Expiry marks a change of the key's expiry only, or the tombstone for such changes. Compaction
	// must not let it replace the message with the key's value.
	Expiry bool
	// Table is the table of the Redis key in records of States; nil if it has none.
	Table []byte
	// Time is the event's time, ns since 1970. For a heartbeat it is the wall clock up to which the
	// stream is complete.
	Time int64
}

// Batch is a run of consecutive messages. It belongs to the writer that filled it: an Appender
// keeps no reference to it.
type Batch struct {
	Messages []Message
	// Bytes is the total length of keys and values.
	Bytes int
	// Last is the stream's progress after this batch: the last event that is complete in it or was
	// filtered, or the last heartbeat.
	Last changefeed.Reached
}

// Appender appends batches to one partition's stream in a sink.
type Appender interface {
	// Append returns nil after the whole batch is durable, in order. Calls don't overlap. An error
	// is a *changefeed.Error. Any part of the batch may then be in the stream, but no message is
	// out of order. The stream must be opened again.
	Append(ctx context.Context, b *Batch) error
	// MaxBytes returns the maximum length of one message's key and value together. It is at least
	// MinMaxBytes and doesn't change.
	MaxBytes() int
	// Close ends the Appender. No Append is running when it is called.
	Close() error
}

// MinMaxBytes is the smallest allowed value of MaxBytes. Messages about the stream itself aren't
// split, so they must fit.
const MinMaxBytes = 1 << 10
