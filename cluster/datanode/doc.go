// Package datanode assembles one data node from the log, the transport, the raft groups, the Redis front
// end and the node's own parts.
//
// # Model
//
// A node follows metadata. It watches the view (cluster/meta), opens a replica for every placement
// that names this node, deletes one when metadata orders that, and announces the partitions that it
// leads. If etcd is lost, placement can't change, but everything else continues.
//
// Node only wires. It makes the parts (open.go), runs their loops (run.go), and serves their routes
// (ports.go). Each part is a package in internal with its own invariants, and imports only earlier ones:
//
//	datadir    the small files of the data directory
//	replicas   the table of namespaces and replicas
//	metacache  metadata, also while etcd is away
//	feedcache  the changefeeds' definitions, also when etcd loses them
//	linkhold   holds the links to other clusters while a full sync is taken back
//	disk       free space, and a disk that hangs
//	auth       access rules and users
//	lifecycle  opening, rebuilding and deleting replicas
//	fitness    which nodes are best placed to lead
//	reach      which ports of other nodes are blocked
//	handover   planned changes of leaders
//	feeds      the change stream and changefeeds
//	georep     replication with other clusters
//	primary    which node of which cluster takes writes; Sentinel
//	databases  the databases behind SELECT
//	admin      operations over HTTP
//	monitor    health, metrics and INFO
//	frontend   the Redis front end's view of the node
//
// # Invariants
//
//  1. The first error that a replica, the raft loop or the log can't recover from ends the node:
//     Run returns it.
//  2. A node that is asked to stop serves until it has handed over every leadership that another
//     node can take. A command that gets no answer after that wasn't run.
//
// Concurrency: Open and Close are for one goroutine; everything else may be called from any.
package datanode
