// Package replay writes a cluster's changes into another cluster. It is the changefeed sink for
// zankv:// URIs, and it has the client that calls the target cluster.
//
// A Writer carries one partition of the source. It has a sublink to each target partition that can
// share keys with the source partition. The Writer splits an event by the target's hash and appends
// each part to the last request of its sublink, in wire form. A sublink sends its requests in one
// ordered call, without waiting for answers. An idle sublink sends at once. On a busy sublink the
// next request grows for a moment, so load makes ranges large.
//
// Invariants:
//
//  1. The ranges of a sublink are contiguous. Each begins where the one before ended, and together
//     they hold every change that belongs to the sublink. None begins beyond the checkpoint that the
//     target last confirmed.
//  2. A sublink has one call at a time, and keeps each request until it is answered. The target stops
//     at its first refusal. If the outcome of a call is unknown, the sublink asks the target for its
//     checkpoint (Open) before it sends anything else. The target skips changes that it already has.
//  3. Durable is never beyond the lowest checkpoint of the target partitions that have a sublink. The
//     other target partitions get nothing from this source partition.
//  4. The source knows the target as its peer before the first row or change is sent, so that it
//     keeps tombstones for it.
//  5. Memory stays within the budget, except for growing buffers (at most half as much again) and
//     one event. A caller blocks until there is room. A slow target partition blocks this source
//     partition when the writer's share is used up, and no other source partition.
//
// Full sync. The rows of a snapshot go to the sublinks that need them, as chunks in key order. Each
// chunk covers all keys up to a certain one, whether or not it has rows for them: the target
// deletes the covered keys that the source lacks. A sublink that was interrupted continues after the
// last key that the target confirmed.
//
// The writer of the first partition also carries the libraries of functions, in a goroutine of its
// own (cluster/peer/carry).
//
// Goroutines: one for each writer does the periodic work (positions without changes,
// confirmations), and each call has two. A sink has at most gateSlots calls
// to one target partition, so a partition that doesn't answer holds up no other one. A pair
// of partitions costs 168 bytes, and 200 more during a full sync or after an error.
//
// Locks, outermost first: Writer.mu, gate.mu. None is held during a call.
package replay
