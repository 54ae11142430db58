// Package conflict decides how a change from another cluster applies here, and describes what is
// lost by it.
//
// Model. Decide compares an incoming mutation with the key as the partition's leader has it stored
// (Stored). For each register that the mutation writes it decides whether the write applies.
// Decision.Emit has the mutations that the target then makes. An emitted mutation keeps the version
// of its origin. A lost write is described by a Record, a row of the conflict log. A key that needs
// an operator to become equal again has a Diverged row.
//
// There are two rules. By the timestamp rule the later version wins, whoever wrote it, and
// Mutation.Prev only tells whether that is a conflict. It holds for strings, bitmaps, hash fields
// and expiries, for members of sets and sorted sets with PolicyElement, and for every write of a
// whole key, whatever it removes. By the strict rule a mutation applies only if the stored register
// is what its origin had before it. It holds for lists, and for members with PolicyDefault.
//
// Invariants:
//
//  1. Total and deterministic: every mutation of a known op gets a decision, which depends on the
//     arguments alone. Versions are compared by time and then by cluster id, never by cluster
//     number. A decision doesn't ask whether a key has expired: the key's row counts as long as it
//     exists.
//  2. Clusters that have decided the same mutations under the timestamp rule have the same content,
//     versions, floors, expiries and tombstones. The order in which mutations of different origins
//     arrive doesn't matter.
//  3. A mutation that is decided a second time is AlreadyApplied or loses again, and emits nothing.
//  4. An older write never brings back anything at or below a floor or a tombstone.
//  5. Nothing is lost without a record, except by a write of the same content or of the same
//     cluster. If a register loses, overwrites a version that its origin didn't know, or is held
//     back, its Outcome is Logged. This happens here or in the cluster whose write won.
//  6. A mutation that waits changes nothing at all.
//  7. A Record's id depends only on the incoming write. So a conflict has the same id on every
//     replica, and if it is decided again, its row replaces the earlier one.
//
// Concurrency: everything is pure, without clock, disk, network, randomness or goroutines. A
// Decision may be used by one goroutine at a time.
//
// Cost: a mutation of one register allocates nothing if the Decision is reused. Wants says which
// rows a decision needs.
package conflict
