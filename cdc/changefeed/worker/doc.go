// Package worker runs changefeeds. Each process with a Manager claims partitions that have no owner
// and carries their events from the Source to a Writer of the sink.
//
// Model. The Manager watches the registry. It claims a partition that should run and has no owner
// after a delay: Source.Preference, up to 200 ms at random, and a step for each partition that this
// process already runs or is about to claim (20 ms, less if there are many). So the process with
// the fewest partitions claims first, and processes that start together share the load. Nothing is
// taken from a live owner. One worker serves one claim:
//
//	attempt   opens the sink's writer, finds where to start, reads the source and writes;
//	          after a failure and a pause another attempt follows
//	watcher   ends the attempt when the claim is lost, the writer fails, or the worker has
//	          to stop
//	keeper    every second: computes figures and a diagnosis; saves the checkpoint when that
//	          is due
//	scout     every two seconds: asks how far the log reaches; has the log keep everything
//	          after the saved checkpoint
//
// Invariants:
//
//  1. A saved checkpoint is one that the writer reported as durable. It never lies beyond the
//     events that this worker gave the writer.
//  2. Every event's chain continues the chain of the event before it, whether it comes from the
//     log, the archive or after a snapshot. Otherwise the partition fails.
//  3. After the claim is lost, the writer gets nothing more and nothing is saved.
//  4. A checkpoint set by hand wins until something after it is durable. A crash in between starts
//     there again.
//  5. The start of a partition is determined and saved before Sink.Open. So "latest" means one
//     position, even if an owner dies before the first event.
//  6. A failure that doesn't end by itself stops only its own partition. So does a panic.
//  7. A gap is saved before the snapshot that replaces it begins.
//
// Cost. An event costs an uncontended lock and two comparisons, and no allocation. An idle
// partition has four goroutines here, besides those of its writer and stream. It wakes once a
// second, asks how far the log reaches every ten seconds, and writes to the registry every five
// minutes.
package worker
