// Package faults runs a whole cluster in virtual time, and injects faults into it.
//
// The data nodes and the placement driver are the real ones, with their default timeouts. They run
// in one testing/synctest bubble, on a network in memory. Each node has a real directory. etcd is a
// model: see [Etcd].
//
//	faults.Run(t, faults.Options{Nodes: 3}, func(c *faults.Cluster) {
//		w := c.Write()
//		c.Sleep(time.Second)
//		leader := c.Leader(0)
//		leader.Kill()
//		c.Sleep(time.Minute)
//		leader.Start()
//		w.Check()
//	})
//
// The tests of this package are of two kinds. A scene injects one fault, and asserts that nothing
// acknowledged is lost and that the health checks show the fault while it lasts. The seeded run
// combines random faults. After the repair it strikes leaders, and demands that the clients of the
// other nodes get no error, and that each write runs once. Then it breaks lines, one fault at a time, and
// demands that clients, a link and a changefeed make progress meanwhile.
//
// Limits of the simulation:
//
//   - A kill ends a process, not a machine: the log keeps what was written and not synced. A loss
//     of power takes all of that. Torn writes and directories are left to the tests of wal.
//   - The clock advances only while all goroutines are blocked, and a wait for a sync.Mutex doesn't
//     count. If a goroutine waits for a mutex whose holder waits for a hung or slow disk, the test
//     hangs. go test's -timeout then shows both. For that reason a disk never holds up the opening or
//     replacing of a store.
//   - The Go scheduler and raft's election timeouts don't follow a seed. So a seed repeats the
//     faults, but not every interleaving.
//
// Concurrency: call all methods from the goroutine of the test, unless their comment allows more.
//
//zankv:test system first norace
package faults
