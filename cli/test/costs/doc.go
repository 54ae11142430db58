// Package costs checks that each command's cost grows as Redis documents it. It counts the rows that a node reads,
// skips and writes in RocksDB, not time. It also counts each command's successive waits for a slow disk, on a
// virtual clock, and the bytes that it logs.
//
// The tests that count rows need the real clock, because a node ranks a collection only after a slow read. Their
// largest writes take much of the node's real timeout for a proposal, so no other package may run meanwhile.
//
//zankv:test system alone norace
package costs
