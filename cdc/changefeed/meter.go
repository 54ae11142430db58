package changefeed

import "sync/atomic"

// Meter holds the counters of one worker. The worker and its writer write them, and anybody may
// read them. Times are in nanoseconds.
type Meter struct {
	Events, Mutations, Filtered, Messages, Bytes, Retries, Snapshots atomic.Uint64
	// TooLarge counts the records that say too_large in place of a value.
	TooLarge atomic.Uint64
	// MaskMatches becomes Progress.MaskMatches. It is nil if nobody counts.
	MaskMatches *[]atomic.Uint64
	// Buffered is the number of bytes that the writer holds and that aren't durable yet.
	Buffered atomic.Int64

	// WaitSource is the time spent waiting for the feed, Encoding the time for filtering and
	// encoding, and WaitQuota the time spent waiting for the budget or the bandwidth limit.
	// WaitSink is the time spent waiting for the sink with the next batch ready. Throttled is the
	// delay of answers that the sink reported.
	WaitSource, Encoding, WaitQuota, WaitSink, Throttled atomic.Int64
	// throttledUntil is the end of the last delay in Throttled, since 1970.
	throttledUntil atomic.Int64
	// copies is the number of snapshots that are being copied. waitRows is the time spent waiting for their rows,
	// without the wait that began at rowsAsked, since 1970. readRows is their SourceNanos. See Copy.
	copies, waitRows, rowsAsked, readRows atomic.Int64
	// SinkCalls and SinkNanos are the number of writes to the sink and their total duration.
	// If writes overlap, each counts from the answer to the one before.
	SinkCalls, SinkNanos atomic.Int64
	// TargetNanos is the part of SinkNanos that another cluster spent applying the writes. SourceNanos is the time
	// in which the feed waited for its node, and not for the network. Each stays 0 if that side doesn't report it.
	TargetNanos, SourceNanos atomic.Int64
	// ToSource and ToSink measure the networks between the worker and both ends of a link.
	ToSource, ToSink RoundTrip

	// Linger is how long the sink lets changes gather before it writes them. So much lag is normal.
	Linger atomic.Int64
	// MovesEvery is how often a link moves its checkpoint past changes that a target partition doesn't get.
	// So much lag is normal too, but no write waits.
	MovesEvery atomic.Int64
	// Trying is the *Error of the sink's last request while the sink itself repeats it; nil after a
	// success.
	Trying atomic.Pointer[Error]
	// Doubt is an *Error that says why the sink is unsuitable for the changefeed, although it
	// accepts everything; nil if it is suitable.
	Doubt atomic.Pointer[Error]
	// Reset tells an operator how a link's sink forgets its position, so that a full sync follows.
	Reset atomic.Pointer[string]
	// Uncompacted names a Kafka topic of state records whose retention removes records; nil if none is known.
	Uncompacted atomic.Pointer[string]
	// Room becomes Progress.Room. Each new pointer costs a save.
	Room atomic.Pointer[Room]
}
