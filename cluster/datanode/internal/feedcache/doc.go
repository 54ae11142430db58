// Package feedcache remembers the cluster's changefeeds on a node, so that they survive the loss or the
// restore of etcd.
//
// The registry has the time of each changefeed's last change, its removal included. Where the node knows a
// later change than the registry, it acts on its own knowledge, and writes that back with the checkpoints
// that it saw last. Where the times are equal the registry is right, because earlier releases change
// changefeeds without a time.
//
// Invariants:
//
//  1. The node never goes back to an older definition, and never runs a changefeed whose removal it has seen.
//  2. A changed definition is saved before it is published, and so is a partition's first checkpoint. Later ones
//     are saved once a minute, so a sink that can't tell its own position may get changes again.
//  3. No partition counts as normal while the registry can't be reached.
//
// Concurrency: the goroutine of Run owns the memory. All other methods may be called from any goroutine.
package feedcache
