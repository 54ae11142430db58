// Package conflicts works on the rows of the conflict log for `zankv-repair conflicts`. It finds,
// prints and settles them. Apply settles a row: it writes the content of one of the two sides as a
// new change, with the Redis commands that a person would use. It decides what to write, and package
// apply writes it, as a plan of one line.
//
// Model. A row about a single register (a string, a field, an expiry, or a member if the timestamp
// rule decides it) is settled by the command for that register, with the content that the row
// shows. A diverged key, and a change that was held back from one, is settled by writing the whole
// key as it is in the chosen cluster. Nothing smaller makes the clusters equal again, because each
// other change is decided by the key's earlier content.
//
// Invariants:
//
//  1. Nothing is written unless the key is still as the conflict left it, or Force is set. WATCH
//     covers the time from reading the key to the write.
//  2. A register that already has the chosen content isn't written again. For a whole key, that takes
//     both clusters to have it, and a row that isn't the open record of a diverged key.
//  3. If the content was above the size limit, the row has only its digest. Then it is settled only
//     with content of that digest, unless Force is set.
package conflicts
