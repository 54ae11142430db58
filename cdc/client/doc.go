// Package client reaches a cluster through the gRPC addresses of some of its nodes. The tools, the
// feed's readers and replication between clusters make their connections here.
//
// Model. Any node names the other nodes and the partitions' leaders. A Client asks the given nodes,
// and then those that it has learned; package canvass decides whose answer counts. It remembers each
// leader until a call to that leader fails, or the leader has a doubt.
//
// Invariants:
//
//  1. Classify alone decides whether a failed call is repeated, and Client.Pause decides when.
//  2. A call without an answer may have taken effect, and is repeated all the same. So it must be
//     safe to repeat.
//  3. A leader that answers costs no lookup. Calls that miss their leaders together share one.
//
// The client doesn't word the errors that users read. It returns a call's own error, ErrNoLeader,
// *NoPartition or Unanswered, and each caller says what that means for its work.
//
// Concurrency: a Client may be used from any goroutine. Package direct says when connections
// have TLS.
package client
