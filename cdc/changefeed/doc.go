// Package changefeed defines changefeeds: their definition (Spec), progress (Progress), ownership
// (Registry, Claim), and both ends of their stream (Source, Sink). Package worker runs them. Each
// sink is a package of its own.
//
// Model. A changefeed carries the events of a namespace's partitions to a sink, each partition in
// order and independently of the others. One process at a time owns a partition of a changefeed. It
// holds a Claim, whose epoch grows with every owner. The sink learns the epoch and refuses writes
// of earlier owners, and the registry refuses to save their progress. So no harm is done if an
// owner doesn't know yet that it lost its claim.
//
//	feed ─▶ Source ─▶ worker ─▶ Writer ─▶ Kafka, files, another cluster
//	                    │         (filters, encodes, batches within a Budget)
//	                    └─ Progress ─▶ Claim.Save ─▶ etcd  (only durable progress)
//
// Invariants:
//
//  1. A checkpoint is a position up to which the sink has everything durably. It may be behind the
//     sink, never ahead of it.
//  2. A new owner continues where the sink says that it ends (Resume), and not at the checkpoint,
//     unless that was set by hand.
//  3. Within a partition, order and completeness are those of the feed. Every deliberate omission
//     is marked: filtered mutations by their digests; a lost place in the log, or a sink that lost
//     everything, by the begin and end of a snapshot.
//  4. A sink holds one history of a partition. Another history can follow only with a snapshot that
//     somebody asked for.
//  5. The Budget bounds the memory, whatever the sink does. Events beyond it wait.
//  6. Everything that stops a changefeed has a State, a stage, a cause and an action, in words that
//     the operator reads.
//
// The definition says which processes run a changefeed (Spec.Runner): the cluster's data nodes, or
// syncers. Syncers are separate processes that reach the registry through a node (package remote).
//
// A changefeed carries one database of a namespace. With Spec.AllDatabases it is the parent of an
// ordinary changefeed for each further one (Spec.Child), so workers and sinks know nothing of
// databases. Package admin keeps the children.
//
// This package does no I/O and reads no clock.
package changefeed
