// Package unfinished keeps the record of a restore in its target, from before its first write until after its last.
//
// The record has all that a later run needs to be right, so that run may be on any machine: the backup, the
// moment as positions, and the collections that may be half written. The journal of package restore only saves time.
//
// Invariants:
//
//  1. While keys of a restore are missing, its record exists. The cluster reports it, and backup refuses.
//  2. A record has one run. A later run takes it over, and the earlier one fails within seconds.
//  3. A collection of several pieces that --if-absent has begun is claimed until it is complete.
//
// The records are in the namespace's metadata, because they cover all partitions and databases, and because
// earlier releases keep unknown fields there. Keys appear in them only as hashes.
package unfinished
