// Package lifecycle opens, rebuilds and deletes a node's replicas, as metadata and their state demand.
// One goroutine of the Keeper follows the views, so these steps never meet on a partition. After a
// start, the stores of the partitions that the node leads open first (stores.go).
//
// Invariants:
//
//  1. If the log has lost acknowledged writes, the replicas don't vote or lead before the other
//     replicas have brought them up to date (rejoin.go, lostlog.go).
//  2. A replica is opened only under the magic code of the namespace that it was made for. Data of
//     an older namespace of the same name is an error, never content.
//  3. A raft group is founded only while its namespace is new to the node (bootstrap.go).
//  4. A replica is deleted only if metadata orders it to be, in a view that the store has just
//     delivered. A placement that merely lacks the node deletes nothing, because etcd may have been
//     restored from an older backup. A crash may interrupt a removal anywhere (removal.go). The same
//     holds for the order to go on with a replica alone (recover.go).
//  5. A namespace's data is deleted only if metadata orders that for its magic code (purge.go).
//  6. A damaged store stops only its replica. That is rebuilt, and its files are given up only for a
//     verified copy (rebuild.go, verify.go).
package lifecycle
