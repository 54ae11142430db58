// Package intake takes the changes of other clusters into one partition.
//
// # Model
//
// A sender is a partition of another cluster, and a peer is a cluster that takes this partition's
// changes. A sender's changes arrive as ranges of its log (Replay), or as chunks of its state
// (ReplayChunk) if it can't continue from its checkpoint here. The partition's leader decides each
// change by the rules of package conflict, and adds the result to the event that it is building.
// The partition keeps rows of its own about senders, peers, conflicts, and the time up to which
// tombstones are forgotten.
//
// # Invariants
//
//  1. A change from another cluster's partition takes effect once, in that partition's order. Its
//     effects and the sender's new checkpoint are one event. Changes that are here already are left
//     out, and a range that begins after the checkpoint is refused. A refusal changes nothing
//     after the checkpoint that it reports.
//  2. A write here over a version from another cluster gets a later version, whatever that
//     cluster's clock says.
//  3. The event that decides a conflict also records the lost content in the conflict log. A key
//     that is known to differ between clusters has an open record until a write of the whole key,
//     here or elsewhere, makes them equal.
//  4. The tombstone watermark never falls. It rises no further than the time up to which every peer
//     has our changes, and the changes of every sender and of every cluster that they relay are
//     here, or tombstone_ttl has passed. Every later write here has a later version. In a namespace
//     that replicates, the row of an expired key is removed only when the watermark is past the
//     key's expiry and past all of its versions.
//  5. A relayed change is skipped only if it was made here, or its origin is a sender here. If it
//     hasn't come from there when that sender is forgotten, the relay has to do a full sync.
//
// # Concurrency
//
// Any goroutine may call a Receiver's methods. The replica's goroutine runs their tasks and calls
// the Hooks. It owns everything that isn't guarded by a lock.
//
// # Crash safety
//
// The package stores nothing outside the partition's events. A new leader reads the rows anew.
package intake
