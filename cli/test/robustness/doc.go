// Package robustness checks the promises to clients from the outside, on a cluster of real
// processes that are killed while clients write. Histories must be linearizable, no acknowledged
// write may be lost, the feed of every partition must keep its promises, and replicas must agree.
//
// The pieces:
//
//	model.go     the sequential specification of GET, SET, SETNX, INCR and DEL on one key
//	history.go   the clients' commands and answers with times, including unknown outcomes
//	client.go    one client's commands over a real connection, and the meaning of its errors
//	workload.go  concurrent clients on a few keys
//	probe.go     reads that arrive at a node while it is paused
//	faults.go    kill -9 and pauses of processes, timed by the progress of clients
//	feed.go      a zankv-cdc tail process whose lines are checked and folded
//	store.go     the store's content and checksums, read through its public interfaces
//
// Changefeeds are checked the same way, with a real Kafka broker that is killed, paused, slowed
// down, or has a full disk:
//
//	operator.go    zankv-cdc's commands as processes, and their JSON output
//	topic.go       a topic that is read from its beginning, checked and folded like a feed
//	stream.go      the code that topic.go and feed.go share
//	markers.go     keys that show how far a stream has come
//	feedfaults.go  faults of owners, leaders and the broker, each until the feed continues
//
// Syncers are checked between two such clusters, which know nothing of each other:
//
//	pair.go         both clusters, the syncers of each direction, and the link between them
//	tallies.go      clients that count their acknowledged writes
//	syncfaults.go   kill -9 of syncers and of leaders on both sides
//	rivals.go       clients of both clusters that write the same keys
//	registers.go    the writes to each register in both clusters, which were lost, and which won
//	conflictlog.go  the conflict logs, read with zankv-repair
//	equal.go        checksums of hash slots over all partitions and replicas
//	places.go       what replicas know of senders, peers and conflicts
//	switch.go       zankv-repair's commands as processes, and B's expected content by A's log
//	feedread.go     feeds from their beginning to their end
//
// TestThroughKafka uses the same checks for clusters that have no route to each other.
//
// Placement is checked by scenes of a cluster's life, each with real networks that can be cut:
//
//	scenes.go  nodes that join, leave, die and lose their connections under load
//
// A run draws all random numbers from one seed (see cdc/base/testkit). The seed repeats these numbers, but
// not the timing of the processes.
//
//zankv:test release alone norace
package robustness
