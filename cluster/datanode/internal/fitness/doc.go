// Package fitness finds out which nodes are best placed to lead.
//
// It measures this node, exchanges the figures with the nodes that share partitions with it, and lets package
// slowness judge them. A slow node is unfit in package multiraft, and package handover moves its leaderships.
//
// The measurements don't pass through raft's loop, so a slow disk doesn't look like a slow line. They take raft's
// connections, so they meet the same losses.
//
// Cost: five pings a second to each of those nodes. One of them has the figures, with 12 bytes for each node.
//
// Concurrency: one goroutine measures and judges. All other methods may be called from any goroutine.
package fitness
