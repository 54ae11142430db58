// Package primacy decides which cluster takes a namespace's writes.
//
// # Model
//
// In each cluster, partition 0 of a namespace stores a Record. Its leader passes every Call through Decide,
// and sends the resulting Order to all partitions and databases, which Follow it. A planned switch is three
// calls: Begin and Commit at the old primary, and Accept at the new one. The tool carries the Grant between
// them, so the clusters need no route to each other. DESIGN.md has the reasons.
//
// # Invariants
//
//  1. Without Take or Share, at most one cluster has open partitions, and it has every acknowledged write.
//  2. No grant outranks a Take that neither of its clusters has heard of. Once the news arrives, one
//     primary remains.
//  3. A record's generation never falls, and a call for an earlier revision changes nothing.
//
// The model check in cli/internal/repair/primaries holds these functions and the tool's to them.
//
// All functions are pure. They change none of their arguments.
package primacy
