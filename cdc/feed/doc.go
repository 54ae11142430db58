// Package feed serves and reads the feed of change events: a gRPC stream of one partition's
// committed events from any retained position. feed.proto defines the service.
//
// Model. A replica's log is the feed. Server reads entries from it up to the applied index, skips
// those that are no events, and sends the rest unchanged, or compressed to a far reader. So a stream
// costs the node no copy of the log, and no state but the stream's own. A follower serves it as well
// as the leader. Source is the interface to a replica.
//
// A stream can start at every retained position, and knows the position and chain of the event
// before it exactly. The server takes them from a mark at or before that point, which is a log
// index stored with the chain at it, and computes the chain forward from there.
//
// A reader without a position in the log reads a snapshot first: the partition's state at one
// position, as mutations that rebuild it. It then continues after that position. A reader can also
// register its position as a consumer. The log keeps the entries after a registered position as far
// as its limits allow, and tells the consumer how close the limits are.
//
// Invariants of a stream. Reader checks them on each batch before it returns the batch's first
// event:
//
//  1. Only applied, and so committed, entries are sent.
//  2. Positions only grow, and every record names the position before it.
//  3. At the end of each batch, the chain computed from the received events equals the chain that
//     the server computed from its log. With Config.Checksums, the batch's CRC-32C is compared instead.
//  4. A stream that resumes after a position continues exactly there. Both sides check the history,
//     the position and the chain at it.
//
// And of a snapshot:
//
//  5. Its rows are the state after exactly the entries up to its position. Entries that are applied
//     while the rows are read don't change them.
//  6. io.EOF comes only after all rows, each as the server sent it. No row of an altered batch is
//     returned.
//  7. The snapshot isn't older than the minimum position that the reader asked for.
//
// A Reader that loses its replica continues at another one, after the last event that it returned.
// A position is refused as compacted only if no replica has it: a server that lacks it asks the
// others first.
//
// Concurrency: Server and Consumers are for all goroutines, a Reader is for one. A stream holds one
// batch (256 KiB, or one event) and the data that gRPC's flow control lets be in flight (4 MiB). A
// slow reader holds up nobody else, but the log may be truncated before it has read it. If a
// snapshot's reader accepts nothing for long, the server closes the state, because the engine can't
// free disk space while it is open.
//
// Cost: each side decodes every event and computes one chain step, together in about a microsecond.
// A row of a snapshot costs the same. See the benchmarks.
package feed
