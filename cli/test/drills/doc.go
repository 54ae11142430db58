// Package drills plays the operators of two or three clusters. It chains the manual's recovery procedures at random,
// while an application writes and its keys expire, some within a second.
//
// Nodes and tools are real, and run on one virtual clock and one network in memory. Links through Kafka reach a
// real broker. The commands come from deployments/manual/recovery.md and from what the tools print.
//
// A seed draws its clusters: one node or three, a third cluster, and up to 600 ms for a round trip between them.
// Any may double its partitions at any step, also during a switch, and with links that lag or are stopped.
// A primary stops, freezes, is cut off, or loses its quorum. A switchover or failover is killed at any call, and a
// switchover also loses its network, or meets that of a second operator. Each operator has their own state files.
// Half of the seeds go back by failback, in place of the single steps. The application writes meanwhile, and the
// operators answer its questions either way. When a run is killed, the other operator goes on.
// Their unsent writes include short expiries, flushes, renames and counters, which the log may have dropped.
// A seed repeats these choices only as long as the nodes and tools take the same turns.
//
// The oracle is a model that only the application's acknowledged writes feed:
//
//  1. Each acknowledged write is present, superseded by a later one or by its expiry, or given up after a tool
//     has shown the choice. A value that failback gives up is in a file that it has named.
//  2. Nothing that was deleted is back.
//  3. In the end no expired key and no tombstone is stored, and no consumer retains the log.
//  4. Both clusters have the users and the last script that the application has, and their Sentinels name the primary.
//  5. The topics of changes pass verify. A consumer that reads Kafka partitions at different speeds ends with the
//     primary's counters, and gets each key's changes once and in order if the topic keeps its partitions.
//  6. During a planned switch, no cluster takes a write after the target has taken one, and a third one never does.
//     No lock and no value of a counter is granted twice.
//  7. Exit code 0 of switchover means that the target is open. A switchover between standbys is refused.
//  8. Whatever disturbs a switch, one command from status leaves one primary, and status names it.
//  9. With Sentinel peers, an old primary that reaches the new one takes no write when it starts, thaws or regains
//     its quorum. While one stays open, status fails.
//  10. After a failover, the new primary has exactly the writes that were sent. A growth succeeds or names its
//     obstacle. It causes no full sync unless the operator allows one, and no tool takes it for a rebuilding.
//  11. Whatever a client could read in the primary before failback is still there, was replaced by a client, has
//     expired as that cluster's clients were told, or is in an undo file.
//  12. While lines of one node are cut, in one direction or both, clients, links and changefeeds go on. Two clusters
//     that swap their addresses take nothing that is meant for the other, and the links go on afterwards.
//  13. Each order in the primary has its event in an outbox's topic, and in a topic with default options, even if
//     the old primary had lost Kafka. Those have no snapshot without a gap on record, and none if the log has the
//     changes.
//  14. After a failback, each unsent order has its event in those topics, or they have a new gap on record.
//  15. If the primary dies during a full sync, accounts add up after the printed way back, and after a failback.
//     Even if both syncers run throughout, the old primary keeps its last writes until that failback.
//
//zankv:test system alone norace
package drills
