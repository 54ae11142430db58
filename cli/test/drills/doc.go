// Package drills plays the operator of two clusters. It chains the manual's recovery procedures at random,
// while an application writes and its keys expire.
//
// Nodes and tools are real, and run on one virtual clock and one network in memory. Links through Kafka reach a
// real broker. The commands come from deployments/manual/recovery.md and from what the tools print.
//
// The oracle is a model that only the application's acknowledged writes feed:
//
//  1. Each acknowledged write is present, superseded by a later one or by its expiry, or given up after a tool
//     has shown the choice.
//  2. Nothing that was deleted is back.
//  3. In the end no expired key and no tombstone is stored, and no consumer retains the log.
//  4. Both clusters have the users and the last script that the application has, and their Sentinels name the primary.
//  5. A changefeed's topic passes verify, and its reader ends with the primary's counters.
//
//zankv:test system norace
package drills
