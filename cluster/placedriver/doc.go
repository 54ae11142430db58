// Package placedriver runs a placement driver, which keeps a cluster's replicas where they belong.
//
// # Model
//
// Any number of drivers run, and the metadata store elects one. The elected driver looks at the
// cluster every few seconds: it reads the metadata and asks each data node for its findings and
// about the partitions that it leads.
// Package placement derives the next steps from that picture. The driver records each step
// and carries it out: it alternately changes metadata and asks the partition's leader to change the
// raft group. The other drivers only answer questions.
//
// A driver with a learner role only places the learners of that role (learner.go).
//
// The elected driver also completes interrupted changes of secondary indexes (indexes.go), and lets namespaces
// grow (package growth).
//
// Every driver serves the web pages of package console (console.go).
//
// # Invariants
//
//  1. A driver writes metadata only while it is the elected one (meta.Office). A request to change a
//     raft group names the configuration that the driver has seen, and the leader refuses it if
//     there is a newer one. So a driver that was deposed without noticing changes nothing.
//  2. What a step does next depends only on the metadata and on the raft group, not on what this
//     process did before (see next). So a step can be repeated, cut off anywhere and continued by
//     another driver, which repeats only the comparison of invariant 8.
//  3. At most one step changes a partition at a time.
//  4. A voter leaves a group only if the others are as many as the namespace wants (situation.keep has
//     two exceptions), and a quorum of them is good: caught up, on a node that answers, and without a
//     finding against it (sound.go). A good voter leaves only if the wanted number of good ones is
//     left. This is checked immediately before the request, against the group, the findings and the
//     namespace as they are then. It doesn't hold for a partition that has lost its quorum, if an
//     operator lets it go on with one replica (recover.go).
//  5. A raft id that has left a group never joins it again.
//  6. A partition isn't changed while its leader knows newer metadata than the store has (stale.go).
//  7. A report about a raft group counts only for the namespace with that group's id, not for a later
//     one of the same name (survey.go).
//  8. A good voter is compared with the others before it leaves, and stays while they differ (clearance.go).
//
// # Concurrency
//
// One goroutine plans. Each step has a goroutine of its own, and placement.Limits bound their
// number. HTTP handlers may change the settings and cancel steps at any time.
//
// # Crash safety
//
// A driver stores nothing. Steps and settings are records in the metadata store: a step is recorded
// before it begins, and its record is removed after it has ended.
package placedriver
