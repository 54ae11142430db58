// Package profile carries what an application needs beside its keys from one cluster to another.
//
// # Model
//
// A Profile lists a namespace's users, its password, the settings that clients notice, its changefeeds and
// its consumer groups. Every link notes the source's profile in the target, without secrets. So the target can
// name what it lacks after the source has died. On request a link also merges the users and settings, and
// copies the scripts. Each user and setting is a register with the time of its last change (see meta.Namespace.Shared).
//
// # Invariants
//
//  1. A cluster takes a version only if it is later than its own, deletions included. So merges may be repeated
//     in any order, and a cluster that returns undoes no revocation.
//  2. Of two versions with one time, that of an open cluster replaces that of a closed one. This decides
//     between settings that have no time, because they were given at creation, or by release 1.0.0. An open
//     cluster takes such a version from another open one only if it never had the user or setting. Where no
//     rule decides, the Lack has a command that gives the version a time.
//  3. From a closed cluster, an open one takes only deletions of users. So setting up a standby never locks the
//     primary's application out, and a script that the primary has flushed doesn't come back.
//  4. No profile holds a password in clear text, or the key of a changefeed's masks. Only an exported one holds
//     hashes.
//
// # Cost
//
// A Carrier reads both profiles once in a round, and writes only after a change. A GroupWatch asks each
// partition for its groups once a minute.
package profile
