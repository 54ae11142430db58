// Package resp is a node's Redis front end. It turns client commands into requests to partitions,
// on this node or on others, and their outcomes into replies.
//
// # Model
//
// Each connection has one goroutine, which works in rounds. A round reads the available bytes,
// parses all complete commands (up to 1024), runs them, and writes all replies at once. Only then
// does the next round read. While that write is stuck, a second goroutine reads into a backlog.
//
// A read is answered immediately by Executor.Read, straight into the output, if the round has no
// write for its partition yet. From a partition's first write on, the round's commands for that
// partition form a lane. A lane is submitted as one unit, so that a read sees the writes before it.
// Lanes of different partitions run in parallel.
//
// A command that may block, or whose reply the front end must inspect, has a round of its own
// (blocking.go, scan.go). A lane without writes is answered by this node's replica even if another node
// leads, after a question to the leader (follower_read.go). Commands that a replica didn't run (command.Elsewhere) are sent again,
// together and in order, to the leader's node.
//
// # Parts of a connection
//
// A conn runs the loop and hands each command to the part that it concerns:
//
//   - input has the query buffer and the parser, output the replies that are ready to be written.
//   - backlog has the bytes that came during a round; spare bounds the buffers kept between rounds.
//   - session has the client's namespace, user and protocol.
//   - router finds the partition of a command's keys.
//   - round runs the commands. replies keeps their order; lanes takes requests to the partitions.
//   - transaction has the commands queued by MULTI, and the watched keys.
//   - meter counts and times the commands.
//   - subscriptions has the client's channels. pushes writes their messages between the rounds.
//
// The commands that the front end answers itself are functions, listed in handlers.go. Most of them
// get only the session and a reply to append to.
//
// # Invariants
//
//  1. Each command gets one reply, and replies come in the order of the commands.
//  2. Commands of one connection to one partition are evaluated in the order in which they were
//     sent, even if they are forwarded or sent again.
//  3. A write is sent again only if it certainly wasn't run. If its answer was lost, the leader's
//     log decides that (forward_recall.go). Where it can't, the client gets the UNKNOWN error. The
//     exceptions are large reads that only set expiries, and commands in pages that may begin again.
//  4. If any part of a scattered command fails, the error is the command's reply.
//  5. The parser gives the same result however the bytes were split into reads, and it agrees with
//     Redis.
//  6. A request's arguments lie in the query buffer, which isn't touched until every request of the
//     round has its outcome.
//  7. Memory grows with bytes received and replies made, never with declared lengths. All
//     connections together stay within Options.MemoryBudget. A request whose reply doesn't fit is
//     answered in parts, or refused without any effect.
//  8. A node runs forwarded commands only on its own replicas. It never forwards them again.
//  9. A partition gets its share of a transaction as one request: either all of it is evaluated at
//     its place in the order, or nothing.
//  10. Nothing is popped for a client that is known to have disconnected before. A wait ends with
//     an item, an error, or the leader's word that its timeout has passed.
//  11. If a reply can't be finished after its first bytes were sent, the connection is closed.
//  12. No value that a client may keep (CLIENT TRACKING) is older than a reply that it has received
//     from the same partition. In BCAST mode, and for a large reply from another node, that holds
//     as soon as the client has the messages under way. See tracking_follow.go.
//  13. A message never comes between the parts of a reply, nor before the reply that confirms its
//     subscription, nor after the reply that confirms its end (pushes_switch.go). The same holds
//     for invalidations and MONITOR's lines. Nobody waits for a client to take its messages.
//  14. No command runs, nor is called by a script, that the client's user has no right to (rights.go).
//  15. A client that has logged in can send while it takes no replies, until the budget ends its connection.
//  16. An idle connection holds the same few KiB whatever it sent or read before.
//  17. A panic on a connection's goroutine ends that connection only. Its error is never another command's reply.
//  18. A write that was held doesn't start after its client has left. The dropped commands are the connection's last.
//
// # Concurrency
//
// Server's methods may be called concurrently. Run owns the timers; Serve owns its listener and
// the connections' goroutines; Close waits for all of them. Lock order: monitors.mu, tracked.mu or
// the lock of pubsub.Broker before pushes.mu before session.mu, forwarder.mu before nodeStream.mu,
// Server.mu before subscriptions.mu and pushes.mu.
//
// # Crash safety
//
// The package stores nothing on disk. SCAN cursors die with the process, and their scans then begin
// again.
package resp
