// Package wal is the raft log of a node: one log on disk for all its raft groups.
//
// Syncs dominate the cost of a log. Append therefore writes the entries of all groups as one frame,
// with one write and one sync. Each Group reads its own part (through raft.Storage's methods, or
// through a Reader for feeds) and truncates it independently of the others. A group's log consists
// of a base (the position before its first entry, which a snapshot or a truncation stands for),
// consecutive entries after the base, and a hard state.
//
// # Invariants
//
//  1. An Append with MustSync that returned nil survives any crash, and so does everything appended
//     before it.
//  2. After a crash the log is a prefix of the frames written. Each frame is whole or absent.
//  3. Damage to bytes that are known to have been synced is an error that names file and offset,
//     never a shorter log. Open reports it, unless the entries there are settled; then Stats and
//     readers do. Only a lost side file shortens a log, and no further than Group.AllowMove allowed.
//  4. Bytes from a file's earlier use, and frames that a recovery cut off, never count.
//  5. After a failed write or sync nothing more is written, and every later call fails
//     (ErrPoisoned).
//  6. A segment leaves the log only after all older ones have left, no group needs anything in it,
//     and the records that made it superfluous are durable. Its file is reused only when no reader
//     is in it.
//  7. Memory is bounded: the cache and the index have budgets, and each group, span (group ×
//     segment) and term costs a fixed amount.
//  8. With Options.Bound, a log that lost acknowledged frames doesn't open (ErrLost). After a
//     killed process this covers every frame. After a power failure it covers all but about the
//     last half minute.
//  9. A reader gets exactly the entries that were appended: it checks each entry's checksum, group
//     and index.
//
// # Concurrency
//
// Compact and Verify read files beside all other calls, and must have returned before Close.
// One lock serializes Append, Rewrite, Reclaim, RemoveGroup and Close. Group's methods may be called at
// any time from any goroutine. They lock the memory of one group for a short time, and no file is read
// or written under that lock. The Log owns two goroutines: one prepares the next segment, and one
// deletes retired ones. The order in which locks nest is written at Log.
//
// # Crash safety
//
// The commit point of an Append is its synchronous write (direct.go), or else its fdatasync. The
// commit point of a new or a retired segment is the sync of the directory after the rename, and the
// file isn't used in its new role before that.
// The type recovery explains how a torn tail is told from damage. format.go, bound.go, summary_file.go
// and side.go draw the formats, and DESIGN.md gives the reasons.
package wal
