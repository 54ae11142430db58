// Package conflicts works on the rows of the conflict log for `zankv-repair conflicts`. It finds,
// prints and settles them. To settle a row is to write the content of one of the two sides as a new change. This
// package decides what to write, and package apply writes it.
//
// Model. A row about a single register (a string, a field, an expiry, or a member if the timestamp
// rule decides it) is settled by the command for that register, with the content that the row
// shows: see Apply. A diverged key, and a change that was held back from one, is settled by writing the whole
// key as it is in the chosen cluster: see Pair. Nothing smaller makes the clusters equal again, because each
// other change is decided by the key's earlier content.
//
// Invariants:
//
//  1. A register is written only if it is still as the conflict left it, or Force is set. Nothing is written if
//     the key changes after it was read.
//  2. A register that already has the chosen content isn't written again.
//  3. If the content was above the size limit, the row has only its digest. Then it is settled only
//     with content of that digest, unless Force is set.
//  4. Only the write that resolves a diverged key removes its record.
package conflicts
