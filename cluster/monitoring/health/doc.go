// Package health judges whether a node and its cluster work, and says how to repair them.
//
// # Model
//
// A Picture is a node's view of itself and its cluster at one moment, and a Cluster is a placement
// driver's. A Watch turns each into a Report: findings, each with a stable code, a severity, a reason
// and an action. The elected driver sends its findings to the nodes (Message), which add them to
// their reports. Verdict combines the reports of all nodes.
//
// All statements about the cluster's health come from reports: /health and /ping, the metrics that
// the alert rules use, placedriver ctl health and zankv-cdc doctor. Report.Healthy decides the exit
// code of both commands.
//
// # Invariants
//
//  1. A report depends only on the pictures so far: there is no clock, disk or network here.
//  2. A condition becomes a finding only after it has lasted for its patience, counted in election
//     timeouts, because an election isn't an alarm. Since is the time at which the condition began.
//     A driver shows its own findings at once, and tells the nodes only those that last.
//  3. A node is ready as long as it can serve a part of each namespace that it holds. Otherwise the
//     loss of one partition would make a load balancer that checks every node remove all of them,
//     and the whole cluster would be unreachable. No finding of a driver makes a node unready.
//     A node that can't forward commands is unready if another node serves everything, or if it
//     serves nothing itself (Reach.StepsAside).
//  4. Healthy means checked. A verdict names each node whose report is missing, malformed or from an
//     older release, and isn't healthy then.
//  5. A driver's finding ends on a node with the driver's next message, or expires. A node never
//     passes it back as its own, so no finding keeps itself alive.
//
// Concurrency: a Watch is for one goroutine at a time. Reports and pictures are immutable once they
// have been handed over.
package health
