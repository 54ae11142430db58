// Package costs checks that each command's cost grows as Redis documents it. It counts the rows that a node reads,
// skips and writes in RocksDB, not time.
//
//zankv:test system norace
package costs
