// Package syncer replicates one cluster into another. It runs in a process of its own, `zankv-cdc
// sync`, or in data nodes with a learner role.
//
// Model. The source has a changefeed for each replicated namespace. Its sink is the target's
// zankv:// URI, and syncers run it, not data nodes. The process defines missing changefeeds and
// runs a worker.Manager over the source's registry (package remote). So several processes with the
// same source and target share the partitions. If one of them ends, loses its connection or hangs,
// another continues its partitions. Package replay writes the changes and applies each exactly
// once. Each database of a namespace has a changefeed too, whose writers create it in the target.
//
//	source ─ feed ─▶ worker ─ replay.Sink ─▶ target
//	  ▲  └─ registry ─┘  └─ figures ─▶ HTTP
//	  └── Confirm: what the target has, for how long tombstones are kept
//
// Through Kafka, a process is one end of a link (package viakafka), and reaches only one cluster. That
// cluster has its changefeeds. A producer's sink is the topic. A consumer's worker reads the topic in
// place of the source's feed, and its changefeeds are in the target.
//
// Invariants:
//
//  1. A changefeed's id follows from its namespace and target. So a process neither defines a
//     second changefeed for them nor runs one of another target.
//  2. If a definition contradicts the process's options, the process doesn't run it. It changes the
//     definition only if it was told to.
//  3. If an operator removes a changefeed while a process runs, that process doesn't define it
//     again. A paused changefeed stays paused.
//  4. A cluster can't be its own target.
//  5. The link in the other direction is ended only if it has nothing left to send.
//  6. /logsync/stats shows a lag of 0 only if the sink has all that the source had when the request came.
package syncer
