// Package metacache is a node's connection to the cluster's metadata. It saves the latest view, so that
// the node starts and serves without etcd. It also writes the node's registration and leaderships.
//
// Invariants:
//
//  1. The node never goes back to older metadata, and corrects a store that has (newest.go, correct.go).
//  2. A view with new placements is saved before it is published.
//  3. Data of a namespace that metadata doesn't know is kept (lost.go).
package metacache
