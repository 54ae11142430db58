// Package partition runs one replica of one partition. It evaluates commands, proposes the
// resulting events to raft, applies committed entries, serves reads, and makes and installs
// snapshots.
//
// # Model
//
// Each replica has one goroutine with a mailbox. Clients' requests arrive in lanes: a lane holds
// the commands that one connection sent together, in order. The raft loop delivers committed
// entries and the outcome of proposals. In each round the goroutine applies first and evaluates
// then.
//
// A command is evaluated against applied state, overlaid with the changes that its own batch has
// made so far. A batch stays open until the raft loop takes it, so that each round of the log gets
// one event per partition, however the commands arrived. A leader with a lease serves plain reads
// on the caller's goroutine. DESIGN.md lists the objects that share this work.
//
// # Invariants
//
//  1. No evaluation sees changes that another batch has in flight. A key in flight makes its next
//     writer wait, first come, first served. A command on the whole partition is a barrier: it
//     waits until nothing is in flight, and nothing is evaluated until it is applied.
//  2. The commands of a lane take effect in their order. If one ends Elsewhere, all later ones do.
//  3. A write is answered only after its event is applied here. A command that changed nothing is
//     answered as a linearizable read.
//  4. Elsewhere means that the command didn't take effect and never will. If that can't be decided,
//     or some of its pages may have taken effect, the outcome is Unknown.
//  5. Every replica rejects an entry whose event was evaluated in another term than the entry's
//     own.
//  6. A replica evaluates commands and serves linearizable reads only as leader, after it has
//     applied an entry of its own term, and only in a history that has an id.
//  7. A transaction is one event and one mutation group, or nothing. A blocked command is in no
//     batch. It is served in the event that fills its key.
//  8. Rows, applied position and clocks are written together (cluster/store).
//  9. A reader of the whole state sees it at one position, and delays neither an installation nor
//     Close.
//  10. The log keeps the entries that registered consumers haven't read, up to the limits, and
//     reports how far each consumer is. A consumer moves back only on demand.
//  11. While only the syncer may write, no client's write takes effect. This holds from the
//     position of the switch to that of the next one, which are the same on every replica.
//  12. A replica that keeps only the log (Options.LogOnly) has the positions, the chain and the
//     history of the others, and no keys. It never votes, and nobody can read a state from it.
//  13. While Options.Fence holds or refuses, no client's write is evaluated into a new batch, and no blocked
//     one is served (role_fence.go).
//  14. A panic in a command costs its request: that gets an error as its answer, and its evaluation leaves nothing in
//     the batch. A panic in apply or in raft ends the process.
//
// Changes from other clusters come in through cluster/partition/intake, which has invariants of its own.
//
// # Concurrency
//
// Any goroutine may call the exported methods. Only the replica's goroutine replaces the store (to
// install a snapshot), and it holds the state lock to do so. It reads the store without that lock.
//
// # Crash safety
//
// The engine has no log of its own: after a crash the store holds a prefix of the applied entries,
// and raft replays the rest. The rename to store.new commits the installation of a snapshot
// (snapshot.go). A store may be opened after its replica has joined the group (replica_lazy_open.go).
package partition
