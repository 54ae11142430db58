// Package shapes simulates three to five clusters that replicate into each other. It has only
// tests.
//
// Nodes, feeds and syncers are the real ones. They run in one process, on a virtual clock, over a
// network in memory. A seed chooses the shape, the partition counts, the clocks, the commands and
// the faults. It doesn't choose the order in which goroutines run, so a failure may need a few runs
// to come again.
//
// Most keys have one writer, and the test remembers each state that such a key had there. When the
// clusters have come to rest:
//
//  1. The writer has the key's last state. Nothing that came back has changed it.
//  2. Every other cluster has one of the states, and no earlier one than a cluster that sends to
//     it. So a write arrives wherever the shape leads it, even if its cluster is lost.
//  3. No conflict log has a record of the key. The exception is a record that a full sync's source
//     lacks a write, if that source really doesn't get the writer's changes.
//
// All clusters write the other keys. If two clusters get each other's changes and differ in such a
// key, it has an open record in one of them, or in a cluster whose changes they get.
//
// A second simulation has a primary and one or two standbys, with keys and fields that expire and are prolonged. Links
// stay down beyond tombstone_ttl, roles switch, and standbys are replaced. There:
//
//  1. The primary's data is what its clients wrote, at all times.
//  2. The standbys come to have the same data.
//  3. No full sync changes the primary, or a cluster that is equal to its source. So each gap is real.
//
//zankv:test system
package shapes
