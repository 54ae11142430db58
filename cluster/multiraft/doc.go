// Package multiraft drives every raft group of a node with one loop, one log and one transport.
//
// The loop runs a round whenever there is work. A round has these steps:
//
//  1. Take the incoming messages, the proposals that the state machines hold ready and, if it is
//     time, one tick.
//  2. Get the Ready of each group that has work, and send the messages that don't depend on this
//     node's disk. Hand the committed entries that are durable already to the state machines.
//  3. Write the entries and hard states of all groups with one write and one sync (wal.Log.Append).
//     Meanwhile, hand over the entries of earlier rounds whose quorum becomes complete.
//  4. Send the remaining messages and hand over the remaining committed entries.
//
// While a round waits for the disk, work for the next round accumulates. That is the group commit.
//
// # Invariants
//
//  1. A vote, an acknowledgement of entries and a committed entry leave this package only after
//     they are synced. A leader's MsgApp, MsgHeartbeat, MsgSnap and MsgTimeoutNow promise nothing
//     about its own disk and leave before the sync, unless the leader is the only voter.
//  2. A dropped proposal never takes effect. After a drop, all later proposals of the same
//     generation are dropped as well, so that none overtakes the dropped one.
//  3. A lease ends before another replica can become leader (lease.go has the argument).
//  4. Missed ticks are never made up for.
//  5. A snapshot is installed in the state machine before the log is reset to it.
//  6. Two leaders never act at the same time under configurations that share no voter. members.go has
//     the argument. A learner gets nothing that the leader hasn't synced, if the leader is the only
//     voter.
//  7. A replica that lost acknowledged entries or votes neither votes nor leads until the others
//     have brought it up to date. rejoin.go has the argument, and witness.go explains how the
//     replica learns of the loss.
//  8. If an operator gives up a group's quorum, the surviving replica and the old ones form two groups
//     that exchange nothing. recover.go has the argument.
//  9. A follower never learns that an entry is committed before the leader's state machine has applied
//     it. announce.go has the reason.
//  10. A group at rest costs raft nothing, and its lease rests on the same promises as any other:
//     each heartbeat still goes from leader to follower and back, and raft's clock on a follower never
//     runs ahead of the time since the last one. rest.go has the argument.
//  11. A node that is unfit to lead does so only while no fit voter can. unfit.go has the rules.
//  12. A replica that lost its state, but not its log, keeps its promises and never leads.
//     stateless.go has the argument.
//  13. The loop neither reads nor deletes a file. Old entries come through a readAhead.
//
// # Concurrency
//
// One goroutine runs Run and calls every StateMachine method except Install. The methods of Node
// and Group may be called from any goroutine. State machines must not block in these calls.
//
// # Crash safety
//
// The commit point of a round is the return of wal.Log.Append. A failed append is fatal: Run
// returns its error and the process must exit.
package multiraft
