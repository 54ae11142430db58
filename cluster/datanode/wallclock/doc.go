// Package wallclock gives a node a time that the cluster's other nodes have confirmed.
//
// # Model
//
// A partition's time never runs backward by itself, so one write under a wrong clock spoils it. The
// node therefore doesn't stamp writes with the system's clock. Its time is the monotonic clock plus a
// shift. The shift follows the system's clock as long as that doesn't jump, and the others agree.
//
// Once a round, the node asks each peer for its system's clock. An answer was read at some moment
// between question and reply. Both are timed on the monotonic clock, so a slow network or a paused
// process makes a sample less exact, but never wrong. Two clocks agree unless they certainly differ
// by more than Tolerance. A majority is more than half of all nodes, silent ones included.
//
// # Invariants
//
//  1. After a jump of the system's clock, the time runs on as before until a majority confirms the
//     new one. A node without peers takes it at once. A machine that was suspended sees such a jump.
//  2. A node is an outlier only if a majority agrees on another time. It then uses that time. So it
//     does no harm where it has to lead, as in a partition with one replica.
//  3. Without a majority nobody becomes an outlier. A node keeps the time that it has. One that has
//     just started has none to keep, and takes that of a peer which a majority had confirmed, or
//     else that of most nodes that answer.
//  4. Checked is false from the start until a comparison has decided which time to use.
//
// # Concurrency and crash safety
//
// All methods may be called from any goroutine, and none waits for the network. Nothing is stored.
package wallclock
