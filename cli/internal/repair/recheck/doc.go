// Package recheck finds out whether two clusters are equal at the moment when nobody writes to them,
// in a time that depends on the latest writes and not on the amount of data.
//
// Model. All compares all keys while clients write. Each call of Next reads from both logs which keys
// changed since the call before, and compares only those. When writes are stopped, one more call
// tells whether the clusters are equal.
//
// Invariants:
//
//  1. A key that neither differs nor is in Unequal was equal after its last change before the
//     positions from which Next goes on.
//  2. A key that was unequal is compared again by each call of Next, until it is equal.
//
// A Comparison is for one goroutine. Memory is bounded by the keys that are unequal at a time, of
// which there are at most maxUnequal.
package recheck
