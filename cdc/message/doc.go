// Package message turns change events into messages for a sink (Kafka, files), and turns messages
// back into lines.
//
// Model. One mutation becomes one message. If a value is larger than the sink's limit, each part of
// it becomes a message with an offset and a total length (Message.Offset, Total). Besides these
// Changes there are messages about the stream itself. Filtered gives the digests of mutations that
// were left out on purpose. A Heartbeat says up to which position the stream is complete. A
// snapshot consists of a begin, rows and an end. In the format JSON, all of them are lines of JSON
// (event package). In the format Debezium, changes and snapshot rows are in Debezium's envelope.
//
// A changefeed may want no parts. A Change that is too large then lacks its content (Writer.large).
// In records of state, masks hide parts of the values. FLUSHDB and snapshots remove keys without naming
// them. Kafka then gets a removal for each (stateWriter.sweep), and other sinks one StateClear.
//
// Writer is the changefeed.Writer of every sink of messages. It filters events (Matcher), encodes
// them and fills batches within a Budget. It hands the batches to an Appender in order, one at a
// time, and fills the next one meanwhile. Joiner turns messages back into lines.
//
// Invariants:
//
//  1. The messages of a partition depend only on the events, the changefeed's definition and the
//     Appender's MaxBytes. So if a stream ends after any message (Tail), a new writer continues
//     exactly there. The stream is the same as without the interruption.
//  2. An event is written only if it continues the stream, by position and by chain.
//  3. An incomplete snapshot is started again. A snapshot gives up an event of which only a part
//     was written.
//  4. Durable never goes beyond the events that the Appender acknowledged. Messages stand in the
//     stream in the order in which they were made.
//  5. A writer reserves its memory from the Budget first, and returns it when the data is durable
//     or dropped. It waits for another writer only if a line is larger than its share.
//  6. The fold of the joined lines equals the fold of the events that passed the filter.
//
// Tombstones. If the options ask for them, a tombstone follows each change that removes a key: del,
// expire, and an op on elements that removed the last one. A range removal names no keys, so it has
// neither a key nor a tombstone (namespaces that replicate have no range removals).
//
// Concurrency: a Writer is for one goroutine, and starts another one that calls the Appender.
// Durable, Failed and Err may be called from any goroutine. Matcher and Joiner are for one
// goroutine.
//
// Cost of an event with one small mutation, from its decoded form into a full batch: 0.4 µs without
// an allocation, almost all of it for encoding the line. The line has 440 bytes as JSON and 570 in
// Debezium's envelope. An idle writer holds no memory but its fields.
package message
