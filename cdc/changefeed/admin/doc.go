// Package admin serves and calls the gRPC service that defines and shows changefeeds.
//
// Model. Every data node serves it from the registry. Answers come from the node's latest view, and
// changes are transactions on etcd. After a change the server waits for a short time until its own
// view contains it. So a client that asks the same node next sees its own change.
//
// Invariants:
//
//  1. A definition is stored only if its namespace exists and its places, filters and sink make
//     sense.
//  2. A change of the sink's address, the format or the start makes the stream in the sink another
//     one. Such a change, or one of the runner, is allowed only while the changefeed is paused, or
//     if the caller asks for it (Change.Restart). A checkpoint can be set only while it is paused
//     and nobody owns the partition.
//  3. Pause returns nil only when no partition has an owner in this node's view. SetCheckpoint asks
//     the registry itself.
//  4. Every failure has a Code, over the wire too, because scripts depend on it.
//  5. A client repeats a change on another node only if the first node certainly didn't make it.
//  6. A changefeed with AllDatabases has a child for each further database, derived from its
//     definition. A call that changes the parent returns nil only when the children have followed.
//     If its node dies in between, or a database appears later, any node catches up (KeepChildren).
//
// Concurrency: any goroutine may call any method.
package admin
