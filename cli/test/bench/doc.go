// Package bench compares a store with others on the same machine, in one run. It starts real
// processes, measures them in turns, and prints ratios.
//
// # Model
//
// A Section is a group of measurements with the systems that they need, the data to write before
// the first round (Prepare), and the rows of the table that they fill. A Measurement returns
// samples: named numbers. Each round runs every measurement once, in an order that keeps compared
// measurements next to each other. There are several short rounds instead of one long one, because
// a machine's speed drifts. A Row shows a metric, or the ratio of two: computed for each round,
// then the median. Its target says whether that is enough.
//
// Compare stands apart from the sections. It sends loads to two builds in far shorter turns, which
// package paired explains.
//
// Package processes starts and ends all programs.
//
// Another package's benchmark becomes a Section with a Measurement that calls it: see log.go.
//
// # Invariants
//
//  1. Only processes started here are ended, by their pid. They end with the run, on Ctrl-C, and
//     (on Linux) when this process dies for whatever reason.
//  2. All ports are checked to be free first. All files lie in the run's directory, which is
//     removed, or have no name. The only thing that outlives the run is a file with the goroutines
//     of a system that hung; the error names it.
//  3. A system that can't be measured is an error, never an empty cell.
//  4. Two systems in one ratio were measured by the same load generator with the same number of
//     clients, requests in flight, keys and bytes per value.
//  5. A watcher of a load must be ready before the first request and must have seen the last one.
//     A tail that lags or has died costs writers nothing, so its figure would be worthless.
//
// # Concurrency
//
// A run is one goroutine. Beside it run only the systems' processes and a measurement's own
// clients.
//
//zankv:test release norace
package bench
