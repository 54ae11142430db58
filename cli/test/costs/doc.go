// Package costs checks that each command's cost grows as Redis documents it. It counts the rows that a node reads,
// skips and writes in RocksDB, not time. It also counts each command's successive waits for a slow disk, on a
// virtual clock, and the bytes that it logs.
//
//zankv:test system norace
package costs
