// Package transport moves raft messages, snapshot files and short questions between the nodes of one
// cluster, over TCP.
//
// # Model
//
// A node is identified by its NodeID and sends and receives for all raft groups that it holds. Each
// node has one connection for messages to each other node. The sender opens it at its first
// message, and only messages flow on it, in that one direction. Send encodes messages into the
// node's queue and returns. One goroutine per node takes everything that has accumulated in the
// queue and writes it at once. So under load the messages of all groups, above all heartbeats,
// share writes. A snapshot is a directory of files. Each snapshot has its own connection, so that
// it never delays a heartbeat. So has a Line, on which a node asks questions that a client waits for.
//
// Messages may be lost (raft sends again), but never duplicated, reordered or altered.
//
// # Invariants
//
//  1. Order. The messages that one process passes to Send for one receiver are delivered in that
//     order, possibly with gaps. This holds across reconnects: after a message from a newer
//     connection, none from an older one is delivered. See below.
//  2. At most once. A failed write is never repeated, however much of it has arrived.
//  3. Send never waits for the network. Messages over a node's budget are dropped and reported by
//     Handler.Unreachable.
//  4. Memory is bounded: a queue by Options.QueueBytes plus one message, a connection by the limits
//     in wire.go, and the number of connections by a constant. Every length is checked against its
//     limit before memory is allocated for it.
//  5. A frame that fails its checksum is never delivered. The connection is dropped with an error
//     that names the damage.
//  6. Nodes of different clusters exchange nothing, and neither do nodes that reach a different
//     node than they meant.
//  7. Handler.FinishSnapshot is called only for a directory whose files are complete, checked and
//     synced. The sender gets nil only if FinishSnapshot returned nil. That also holds for files
//     that weren't sent: the sender has compared them with its own by SHA-256.
//  8. A file that a store uses is never written to, also if a snapshot shares it.
//
// # Why nothing overtakes (leases rest on it)
//
// A leader's lease relies on answers arriving in order. An old answer or vote that arrived after
// newer ones would be taken for a new one. Three rules prevent that:
//
//   - A sender has one goroutine per node. It opens connection k+1 only after it has given up
//     connection k, and writes no message on a connection before it has read the receiver's
//     welcome.
//   - A hello carries the sender's incarnation: a random number drawn when the process started, and
//     a counter that grows with each connection. A receiver refuses a hello from the same process
//     whose counter isn't above the last one. So when two hellos cross, the late one can't bring an
//     old connection back.
//   - On a newer hello, the receiver closes the previous connection and waits until its reader has
//     returned, and with it the last Deliver. Only then does it send the welcome.
//
// So everything from connection k is delivered before the welcome of k+1 is sent, and everything on
// k+1 is written after that welcome was read. Incarnations of two processes of one node have no
// order, and need none: a process that has ended can't read a welcome, so it sends nothing after
// it. The messages that it sent before are in a connection that the receiver closes and waits for.
//
// # Concurrency
//
// All methods of Transport may be called concurrently. The transport calls the Handler from its own
// goroutines and without holding a lock: Deliver from one goroutine per sending node, Unreachable
// from one for all nodes, the snapshot methods from one per transfer. Options.Answer is called from
// one per line. Close ends these goroutines and waits for them.
//
// Locks: queue.mu, Transport.peers.mu and inbound.mu are never held together.
//
// # Crash safety
//
// Messages promise nothing. The files of a received snapshot and their directory are synced before
// FinishSnapshot is called. Making them the partition's state is the handler's commit, not this
// package's. A crash in between leaves a temporary directory. The handler removes it when it
// starts, or names it RestName, so that the next transfer goes on with it.
//
// # Format
//
// Drawn in wire.go (hello, welcome, frame), message.go (the messages in a frame) and snapwire.go
// (snapshots).
package transport
