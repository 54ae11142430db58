// Package pubsub passes published messages to the subscribers on all nodes of a cluster.
//
// # Model
//
// Each node has a Broker. It knows the node's own subscribers, and for every other node the number
// of subscribers of each topic there. So a message goes only to nodes that have a subscriber for it,
// and the publisher learns the number of receivers in the whole cluster without asking anyone. The
// price is memory: each node keeps the names of all topics of the cluster.
//
// A node has one stream to each other node. It carries the node's messages, and the topics whose
// number of subscribers has changed. Settle waits until the other nodes know the latest subscriptions.
// A client that is told of its subscription only after that gets what is published anywhere from
// then on. A ping on the stream every two seconds shows which nodes can be reached.
//
// The sender numbers its messages, and keeps them until the receiver confirms them (outbox.go). A new
// stream continues where the receiver is, so a short cut only delays them. If the node stays silent or
// the queue is full, the sender gives up the oldest messages and remembers their topics. It reports these
// losses on the stream, and through a third node while the line is cut (losses.go).
//
// The sender decides that something is lost, because the receiver can't tell a cut line from a dead node.
// It would have to disconnect all its subscribers whenever another node dies.
//
// # Invariants
//
//  1. A subscriber gets a message at most once. A message that was kept doesn't reach those who have
//     subscribed since. Nodes exchange ages instead of times, so their clocks may differ. The age leaves
//     out the time on the line and in its sockets.
//  2. The messages that one goroutine publishes reach each subscriber in order. If one is given up, the
//     subscriber gets Message.Lost before any later one. Only the messages that a node keeps when its
//     process ends, or that pass to or from release 1.4.0, can vanish without that.
//  3. Publish never waits for a subscriber or a node. At most Options.QueueBytes and one message are
//     kept for a node, and maxLossBytes of topics.
//  4. A node gets every message, unless the sender holds a lease on its topics (lease.go).
//  5. A node's death, freeze or restart causes no Message.Lost on other nodes, except for Changes, or
//     unless a publisher calls Lose.
//
// # Concurrency
//
// All methods may be called concurrently. Lock order: Broker.mu before link.mu or intake.mu.
package pubsub
