// Package store keeps a partition's state as rows of an engine. It defines the layout of the rows,
// projects events to rows, and reads them.
//
// One replica of one partition has one engine and one Store over it. Apply turns log entries into
// rows without reading any, except for long values that an event leaves out, for pages of
// expired keys (expired.go), and for values that a secondary index holds (index_update.go). Commit
// writes the rows of several entries together with the state row, which holds the applied position,
// in one engine write. The layout is drawn in key.go (keys), row.go and state.go (values), and index.go.
//
// Invariants:
//
//  1. The state row is in the same engine write as the rows that it describes. So whatever prefix
//     of its writes an engine recovers after a crash, State.Applied is exactly the position that
//     the rows contain.
//  2. Rows depend on the entries alone, not on how the entries were grouped into commits, on reads,
//     or on the replica. Two stores with the same Applied have the same logical content and the
//     same Checksum. Chain marks requested by Apply.Mark and the progress of Clean, TrimMarks and
//     BuildIndexes are local to a replica and aren't content.
//  3. State.Keys counts the meta rows and State.Expiring those with an expiry. The expiry index has
//     one row for each key with an expiry. A range delete may leave other rows in the index, which
//     Expired doesn't show.
//  4. In every row family except the expiry index and the secondary index, the rows of a key range
//     are contiguous.
//  5. Reads of one key never go backward in time, whether the cache, the engine or State answers
//     them.
//  6. A row with an unknown format, type or flag is refused with an error that names it. Its
//     meaning is never guessed.
//  7. A secondary index has an entry for each term of each stored key that its build has passed, or
//     one for all terms of a field that has too many. Other entries are left only until Clean has
//     nothing to do. Entries aren't content.
//
// Apply doesn't check the state before a mutation, so the evaluator must supply it correctly:
//
//   - Mutation.Before describes the key as it was. An expired key whose row is still there exists.
//   - OpExpireAt and OpPersist carry Before.Version, and Before.Value or Before.Stored.
//   - Prev is set for an absent key that has a tombstone above the watermark.
//   - OpRange carries Count and Before.Expiring, and is evaluated with nothing in flight.
//   - A key never gets the same generation twice.
//   - An op on elements names each element once, with its former Exists, Was and Prev, and carries
//     Count.
//
// Concurrency: only the goroutine that applies may call Apply, SetCaching, Caching, Clean, CleanDue,
// BuildIndexes, BuildDue, Expired, PickExpired, Expiries, Tally, TendRankings, TrimMarks, Try, Miss,
// TouchRetained and LiveMeta, and read through Live. Everything else may be called from any goroutine
// at any time. The caller closes the engine after all calls have returned.
//
// Crash safety: the commit point is the engine's. A Commit is durable after a Flush that began
// after the Commit returned, or after a Checkpoint. The raft log restores everything that a crash
// loses, from State.Applied on.
//
// Encoding and projection use no clock, disk, network, randomness or goroutine.
package store
