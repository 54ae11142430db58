// Package jetstream writes changefeeds into streams of NATS JetStream.
//
// Model. Each partition has a subject of its own, and each message of the changefeed becomes a message
// there. Its headers are the labels of package label and the owner's epoch, its data is the line that
// `zankv-cdc tail` prints.
//
// Usually the subject has a stream of its own. Then each message names the one before it
// (Nats-Expected-Last-Msg-Id), and JetStream refuses it elsewhere. So a batch is sent without waiting:
// if the last message is accepted, so were all before it. Sequence numbers wouldn't do. If one message
// is refused because another writer added one, the next would fit its number. Ids are new in each life
// of a writer, so JetStream takes a change that was asked for again (`checkpoint set`) for no repeat.
//
// In a stream with other subjects, the message before is often not ours. A stream with replicas checks
// the id only when the message is already on its way to them, and may then answer nothing. In both,
// each message names the last sequence number of its subject, and is waited for.
//
// Takeover (Sink.Open). The new owner adds a fence, a message without data, after the last message that
// it found. From then on JetStream refuses everything that earlier owners still send, because they
// expect another one before. The fence names the last message before it that has data. So the end is
// found in two steps, however many owners came and went without a change.
//
// Invariants:
//
//  1. Append returns nil after JetStream has stored the whole batch, in order.
//  2. A writer's connection is never replaced. After an error the next one looks at what is there.
//
// Cost: a connection for each partition, one round trip for a batch (for a message, where each is waited
// for), and some 200 bytes of headers a message.
package jetstream
