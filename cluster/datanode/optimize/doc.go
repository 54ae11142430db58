// Package optimize compacts the stores of one data node without starving its clients.
//
// Two kinds of work exist. A job is an operator's request for some rows of some replicas (job.go).
// It takes one replica at a time. The other kind begins by itself: after a range of keys is deleted,
// each replica compacts that range, to free the space that its engine couldn't drop as whole files
// (deleted.go).
//
// RocksDB's compaction threads serve all stores of a node. One long compaction would hold up those
// that writes depend on. So both kinds of work are cut into pieces.
//
// Invariants:
//
//  1. At most one piece is compacted at a time, and at most one job runs.
//  2. If the node had other work during a piece, the next piece begins after a pause that is
//     pauseFactor times as long.
//  3. No piece begins while the optimizer is switched off, or without enough free disk space.
//  4. Switching off, stopping the node and closing a replica interrupt the running piece.
//
// Concurrency: any goroutine may call any method. Run does the work.
//
// Crash safety: compaction changes no content. Jobs, deleted ranges and the switch are only in
// memory. After a restart, RocksDB's own compactions reach the forgotten ranges in time.
package optimize
