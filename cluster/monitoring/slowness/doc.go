// Package slowness decides whether a node is so much slower than the others that it must not lead.
//
// Model. Time passes in rounds of about a second. In each, a node measures its disk, its scheduling delay and its
// round trips, and tells the others (Figures). It then estimates how long a commit would take with each voter of its
// partitions as the leader (Compare), and its Panel decides about this node alone.
//
// Invariants:
//
//  1. A node is compared with the middle voter, never with a fixed limit. So only a minority of a partition's voters
//     can lag, and none if all are slow.
//  2. A node becomes slow only after it has lagged for five rounds. A figure is a median of five rounds, so a pause
//     of a second or two doesn't even count as lagging.
//  3. Each relapse doubles the time for which a node stays slow after its last lag.
//  4. Load that makes any leader lag moves a leadership once. The former leader finds that it has recovered by
//     giving way, and stays out for ten minutes. The next one finds that it has inherited the lag, and stays.
//  5. A lag that lasts is reported, whether the node gives way or stays.
//  6. Only a slow disk or CPU takes leaderships from the data centres that an operator has named. Lines count there
//     only against another named voter. A node that load has driven out returns once, and stays if the lag returns
//     with it.
//
// Why not the latency of commits? A node that leads nothing has none, so it would get its leaderships back while it
// is still sick. Why not the driver? A cluster runs without one, and its lines may be the slow ones.
//
// The package is pure: it has no clock, and no goroutine.
package slowness
