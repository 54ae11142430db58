// Package reach finds the ports of other nodes that a firewall blocks for this one.
//
// # Model
//
// Nodes use three ports of each other. The front end watches the gRPC ports (resp.Contact), and package fitness the
// raft ports. This package asks the HTTP ports for GET /ping, and compares the three. A node that can't forward
// commands steps aside: its answers tell load balancers and Sentinel to use another node.
//
// # Invariants
//
//  1. A port counts as blocked only while its node answers on another one. So a death or a restart isn't a block.
//  2. A node steps aside only while its front end refuses commands for lack of a gRPC port. An election or a lost
//     quorum isn't such a case.
//  3. A node that still serves something steps aside only for a node that is ready and refuses nothing. So the nodes
//     never all step aside while one of them serves.
//
// Cost: one request to each other node every four seconds.
//
// Concurrency: one goroutine asks and judges. All other methods may be called from any goroutine.
package reach
