// Package remote gives processes outside the cluster access to its registry of changefeeds. They
// can't reach the cluster's etcd, so data nodes serve their registry over gRPC.
//
// Model. A process has one session, a gRPC stream, with one node at a time. The node sends its
// views (as differences from the last one), the answers to requests, and an answer to a heartbeat
// once a second. If the process claims a partition, the node claims it in its own registry under
// the process's name and holds the claim for it. When the session ends, the process has lost all
// its claims and looks for another node. A node that has lost etcd ends its sessions, and takes none.
//
//	syncer ─ Registry ─ session ─ gRPC ─▶ Server ─▶ the node's registry ─▶ etcd
//
// Invariants:
//
//  1. A process considers its claims lost before the node gives them to others. The process waits
//     for four seconds after it sent the last heartbeat that was answered. The node waits for five
//     seconds after that heartbeat arrived. Only if the process ends the session itself does the
//     node not wait. A connection that the process's machine closed counts as that.
//  2. A node that shuts down holds the claims until the processes know, but for a second at most.
//     If a node dies, its lease in etcd holds them for a while, and nobody else can get them before
//     it expires.
//  3. Epochs and saved progress come from the node's registry. It refuses to save under a lost
//     claim, whatever the process or the node believes.
//  4. If a claim is granted after the process stopped waiting for it, the claim is released. So no
//     claim is held for nobody.
//  5. Views only move forward. If a new node lags behind the last view, its older views aren't
//     shown. After three seconds they are, with higher revisions: the node only counts differently.
//
// Cost. A session takes a goroutine for each direction at both ends and a heartbeat a second,
// however many partitions there are. For each saved progress the node compares that changefeed's
// partitions and sends about half a KiB to each process, at most every 50 ms.
package remote
