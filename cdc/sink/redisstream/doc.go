// Package redisstream writes changefeeds into streams of a Redis server, or of anything that speaks
// its protocol, another ZanKV included.
//
// Model. Each partition has a stream of its own, and each message becomes an entry. Its fields are the
// labels of package label, `key`, and `value`: the line that `zankv-cdc tail` prints.
//
// An entry's id is not a time. It makes repeats and late writers impossible, because Redis refuses an
// id that isn't greater than all before it:
//
//	1532-1099511627778
//	 │       └ life · 2^40 + number of the message
//	 └ epoch of the owner's claim
//
// A life is the time from Open to Close. Numbers begin at 2; 0 and 1 are those of the fence.
//
// Takeover (Sink.Open). One transaction adds the fence, an entry with the new life's lowest id,
// deletes it again, and reads the last entry. From then on Redis refuses everything that earlier
// lives still send, whoever they were. The stream continues after the last entry. The fence's number
// outlives the entry as the stream's last id. It is 1 if the stream had entries before. So a stream
// whose entries were all deleted by its consumers differs from one that was deleted.
//
// Invariants:
//
//  1. Append returns nil after Redis has executed the whole batch, which is one transaction.
//  2. All of a life's commands use one connection. After an error the next life looks at what is
//     there. So if a server restarts, or a replica takes over, with fewer entries than it had
//     acknowledged, no later entry hides the gap: the missing ones are written again.
//
// Cost: a connection for each partition, one round trip for a batch, and some 60 bytes an entry
// besides key and line.
package redisstream
