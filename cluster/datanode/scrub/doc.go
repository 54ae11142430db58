// Package scrub compares the replicas of each partition in the background, and has a replica
// rebuilt that differs from the majority.
//
// # Model
//
// A partition's leader makes a pass over its rows, one part at a time. For each part it names a
// position of the log, and every voter sums up the part at that position (part.go). Parts have
// different positions, and nothing is held between them. Nothing is written to the log. Each voter
// also reads the part's files from its disk, and is rebuilt if they are damaged.
//
// A node works on one part at a time, and then pauses. Its partitions take turns (scrubber.go).
//
// A record holds a partition's progress and results (record.go). The leader sends it to the other
// voters after each part, and every node saves its records in a file. A new leader continues with
// the newest record that it can get. A record that is lost or old only costs work: see invariant 3.
//
// # Invariants
//
//  1. Sums are compared only if their position, history, range and rules are the same. Any other
//     answer counts as none, and a pass with a missing answer never says "equal".
//  2. A replica is odd only if more than half of all voters agree against it, or an operator has
//     named the right one. Everything else is a tie, which is only reported. So is a majority
//     that depends on a recent copy (witness.go).
//  3. A replica is rebuilt only after three comparisons of the same range have found it odd. The
//     last is made just before the order, by the leader that gives it. The order is void if the
//     term has changed or the replica was reopened since.
//  4. The leader that gives the order, and so the copy, was right in every part of a whole pass.
//     Suppose that A is wrong in one key and the leader B in another. A copy of B in A's place
//     would outvote C, the last good copy. So repairs wait for the end of the pass, and B hands
//     over to C.
//  5. A partition's odd replicas are rebuilt one after the other.
//  6. A replica is cleared for removal only if it was right in every part of a pass that began after the
//     first request, and no difference is known (removal.go).
//
// Concurrency: the goroutine of Run makes all comparisons. Every other method may be called from
// any.
package scrub
