// Package datanode assembles one data node: the log, the transport, the raft groups, the partition
// replicas that metadata places here, the Redis front end, the HTTP and gRPC services, and the
// node's registration.
//
// # Model
//
// A node follows metadata. It watches the view (cluster/meta), opens a replica for every placement
// that names this node, deletes one when metadata orders that, and announces the partitions that it
// leads. After a start, the stores of the partitions that it leads open first (stores.go). If etcd is
// lost, placement can't change, but everything else continues. The node also monitors itself
// (health.go); cluster/monitoring/health judges the result.
//
// A node with a SyncRole has no vote and no keys. It sends the cluster's changes to another
// cluster, and whether it runs or not changes nothing for the others (syncrole.go).
//
// Three parts have objects of their own, which get what they need instead of the Node: roles switches
// who may write to partitions (role.go), clusters is the node's part in replication with other
// clusters (clusters.go), and learner runs the syncer of a node with a SyncRole (learner.go). They
// find replicas and leaders in the table (lookup.go). Package optimize compacts the stores on request.
// Package scrub compares the replicas of each partition.
//
// # Invariants
//
//  1. A data folder belongs to one process at a time (a lock) and to one node id for ever (the file
//     myid). If the folder's log has lost acknowledged writes, its replicas don't vote or lead
//     before the other replicas have brought them up to date (rejoin.go).
//  2. A replica is opened only under the magic code of the namespace that it was made for. Data of
//     an older namespace of the same name is an error, never content.
//  3. A changefeed's partition that this node runs is read from the node's own replica as long as
//     that replica can serve it. Before Run returns, the partition is flushed, saved and released.
//  4. A replica is deleted only if metadata orders it to be, in a view that the store has just
//     delivered. A placement that merely lacks the node deletes nothing, because etcd may have been
//     restored from an older backup. A crash may interrupt a removal anywhere (removal.go). The same
//     holds for the order to go on with a replica alone (recover.go).
//  5. A namespace's data is deleted only if metadata orders that for its magic code (purge.go). Data
//     of a namespace that metadata doesn't know is kept (lost.go).
//  6. The first error that a replica, the raft loop or the log can't recover from ends the node:
//     Run returns it. A damaged store stops only its replica. That is rebuilt, and its files are
//     given up only for a verified copy (rebuild.go, verify.go; lostlog.go for the log).
//  7. A node that is asked to stop serves until it has handed over every leadership that another
//     node can take (handover.go). A command that gets no answer after that wasn't run.
//  8. Without a password, nothing is read or changed for a connection from outside this machine,
//     the cluster and Options.Allow (access.go). That includes the keys in statistics (survey.go).
//  9. The node never goes back to older metadata, and corrects a store that has (newest.go, correct.go).
//     It founds a raft group only while the namespace is new to it (founding.go).
//
// The node watches how its disk answers (pace.go, hung.go), and fits the log to its space (logcap.go).
//
// Concurrency: Open and Close are for one goroutine; everything else may be called from any.
package datanode
