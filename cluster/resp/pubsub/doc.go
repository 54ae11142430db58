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
// # Invariants
//
//  1. At most once: nothing is stored or sent again. What waits for a node is lost with the stream.
//     Only subscribers to the changes of keys (Changes) are told that they may have missed some.
//  2. The messages that one goroutine publishes reach each subscriber in order. A message of a new
//     stream is delivered only after the last one of the node's former stream.
//  3. Publish never waits for a subscriber or a node. At most maxQueue bytes wait for a node; further
//     messages for it are dropped and counted.
//  4. Until a node has sent all of its topics, it gets every message.
//
// # Concurrency
//
// All methods may be called concurrently. Lock order: Broker.mu before link.mu.
package pubsub
