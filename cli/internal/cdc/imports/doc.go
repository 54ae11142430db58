// Package imports fills a namespace from a running Redis, whose replica it plays, and moves the writers over.
// DESIGN.md has the reasons.
//
//	master ─PSYNC─▶ spool ─▶ sweep or router ─▶ pipeline ─▶ a sender for each partition ─ApplyMany─▶ leader
//
// Invariants:
//
//  1. Each command takes effect once. A partition stores its checkpoint in the event with the changes, and
//     runs only a batch that begins there.
//  2. A stream continues only if the master has everything that any partition has applied. Otherwise a new
//     copy begins, which first removes that master's keys.
//  3. No change is left out. The keys of a command that can't be replayed are copied again, or the import stops.
//  4. The namespace opens only after the source and its replicas refuse writes, and all their changes are applied,
//     unless the operator asks otherwise. The commit point is the finished mark in the first partition. Before it, a
//     failure lets the source take writes again.
//  5. Memory is bounded by windowBytes for the commands under way, by sortBytes for a dump, and by the
//     largest key or transaction.
//
// All progress is in the cluster, so the process may die at any time. The spool only saves a full sync.
package imports
