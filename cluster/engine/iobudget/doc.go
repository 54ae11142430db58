// Package iobudget shares a disk between a node's clients and its background work.
//
// A network disk serves requests in order, so each waits for all that are before it. The budget keeps that queue short,
// and lets the rest wait in the node, where clients can overtake. It knows no disk's limits. It compares the latency of
// small syncs and reads with their usual one, watches the log for a backlog (backlog.go), and sets three things:
//
//   - the window: how much may be at the disk at once (window.go);
//   - the throughput of flushes and compactions, whose threads can't wait for the window (upkeep.go);
//   - a pause for writers in proportion to their bytes, when compactions fall behind (writers.go).
//
// Invariants:
//
//  1. The log's appends never wait for the budget.
//  2. Each class may always have some work at the disk, so none starves, and none waits for another that hangs.
//  3. While the disk has no queue, all limits grow until they bind nobody.
//  4. Flushes and compactions never get more than the operator allows.
//  5. While clients wait for the budget or for a backlog most of the time, Strain says so without a gap.
//
// Concurrency: any goroutine may call any method. A nil Budget limits nothing.
package iobudget
