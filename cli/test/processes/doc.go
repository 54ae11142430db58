// Package processes runs a cluster as in production: each part is its own process, started from the
// shipped binaries, and all talk over sockets. It also runs the cluster's peers, such as a Kafka
// broker and redis-server. Tests and benchmarks use it to watch a whole system from the outside and
// to inject faults.
//
// Every process is killed when this one ends, for whatever reason.
//
// Concurrency: any goroutine may signal a Process. Only its owner starts and ends it, one call at a
// time.
//
//zankv:test release first norace
package processes
