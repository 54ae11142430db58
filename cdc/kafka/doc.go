// Package kafka writes changefeeds to Kafka topics and reads them back.
//
// Model. A Sink writes the topic of one changefeed. The namespace's partition n goes into Kafka's
// partition n, unless records of state are spread by their keys (see spread), or the topic has
// kept its partitions in a growth (see shared.go). Each message
// (message.Message) is one record. A stream appends record batches to
// one partition, with up to five in flight. It writes under a producer id and an epoch that the owner got at
// the takeover. Topic and Reader return the messages in order.
//
// A record has the key, value and headers of a message. All header values are text:
//
//	key            the Redis key; nil for the stream's own messages and for changes of a
//	               range of keys. A fence has \x00zankv/fence, or among records of state
//	               zankv/fence. Records of state in Debezium's envelope have {"key":"…"}
//	value          the line without its line feed, or a part of it; nil in tombstones and
//	               fences
//	time           the event's, but at most half an hour from the time of writing (see
//	               recordTime)
//	cluster        )
//	namespace      ) source of the changes
//	partition      ), decimal
//	partitions     only if streams of changes share the Kafka partition: the namespace's
//	               number of partitions, decimal
//	partition-hash likewise: crc16 or murmur3
//	format         json, debezium
//	type           message.Kind: change, tombstone, filtered, heartbeat, snapshot-begin,
//	               snapshot-row, snapshot-end, state, state-gone; or fence
//	position       of the event, the heartbeat, the snapshot: term-index, as 2-1041
//	seq, of        number of the mutation in its event, and the event's number of
//	               mutations, decimal
//	part-offset    only for parts: offset of the part in the whole value, decimal
//	part-total     only for parts: size of the whole value in bytes, decimal
//	prev-position  only if value isn't a whole line (parts, tombstones): the event before.
//	               For records of state: up to where the records before are complete
//	chain          likewise: the chain at position, 64 hexadecimal digits
//	history        likewise: the id of the positions' history, 16 hexadecimal digits, if it
//	               is known
//	time           the event's, ns since 1970, decimal: if value isn't a whole line, or the
//	               record has another time
//	changefeed     only in the last record of each record batch, and in fences: the
//	               changefeed's id
//	epoch          likewise: the epoch of its owner's claim, decimal
//	founder, turn  likewise, after a takeover: the cluster that began the stream, and a
//	               number that grows with each takeover (changefeed.Takeover)
//
// A fence has no position, seq and of. Consumers ignore types that they don't know.
//
// On a compacted topic every record needs a key, and replaces earlier records with the same key. So
// the keys are extended there:
//
//   - A message without a key has the key \x00zankv/TYPE.
//   - The first part of a value has the Redis key. The part at part-offset n has
//     \x00zankv/part/n/KEY, so that parts don't replace each other. If a shorter value replaces a
//     longer one, parts of the old value remain. They don't follow a first part with their
//     position, so a reader drops them.
//   - A change of a key's expiry has \x00zankv/expiry/KEY, so that the value stays.
//   - A change of a range of keys has \x00zankv/range/POSITION.SEQ/OFFSET, so that none replaces
//     another.
//   - If streams share the Kafka partition, the keys without a Redis key end in /PARTITIONofPARTITIONS.
//
// Collections don't belong in a compacted topic (see unfit).
//
// Invariants:
//
//  1. After Open has returned, nothing of an earlier owner gets into the partition. That holds for
//     owners with a lower claim and for earlier streams of the same process.
//  2. Everything that Append acknowledged is in the partition once and in order, whatever failed
//     meanwhile. Of a batch that failed, a prefix is there.
//  3. A stream continues after the partition's last record, not at a position that somebody
//     remembers.
//  4. Memory is bounded, whatever a broker answers: every length is checked before memory is
//     allocated. A stream holds memory only while it appends: one encoded and one compressed record
//     batch. It takes both from the changefeeds' budget or from one of four slots (see memory).
//  5. A reader skips nothing: it follows the leader with the highest epoch, waits for a quota, and
//     fails if the partition has lost records that it has returned.
//
// Exactly-once delivery rests on Kafka's idempotent producer, without transactions. takeOver and
// DESIGN.md explain how, and which broker settings it needs.
//
// Raw records. A RawClient serves callers with a format of their own, such as the replay between
// clusters. It shares the URI, the connections, the reader and the record batches with the above, but
// it has no keys, headers or fencing.
//
// Concurrency: fetches run in goroutines, which Close waits for. Otherwise a call that starts
// goroutines waits for them. A call waits at most until its context ends, and none of its other
// requests is under way after it returned. Sink and Topic may be used from any goroutine, a stream
// and a Reader from one at a time.
//
// Why not kafka-go's Transport, which its Client uses: it decodes answers in goroutines of its own,
// and allocates what the lengths in them say. A port that isn't a broker's costs it gigabytes, and
// some answers end the process. Its requests continue after the caller gave up, and read memory
// that is reused by then. It reports "topic not found" if a broker is down, and finds a new leader
// only when its cached metadata expires. This package uses kafka-go's protocol messages, SASL and
// compression codecs.
package kafka
