// Package psync copies a namespace to a client that speaks Redis's replication protocol: a redis-server
// with REPLICAOF, redis-cli --rdb, RedisShake.
//
// Model. The state of each partition comes from a snapshot of the feed, and all of them go to one RDB
// file in the node's data folder. The file is complete before the client gets its first byte. So a slow
// client holds no snapshot open, and the numbers of items, which RDB files have in front, can be filled
// in. After the file, the client gets the changes since the snapshots, as commands. Each event is one
// transaction. The subscriptions begin with the snapshots, so the log is kept while the file is made and loaded.
//
//	feed snapshots ─▶ RDB file ─▶ "$length" and the file ─▶ client
//	feed events    ─────────────▶ MULTI … EXEC           ─▶
//
// Databases and libraries. The file has all databases. A database that is first used later is followed
// from its first event. Changes of libraries of functions aren't events. The first partition is asked
// for them twice a second.
//
// Types. A server gets expiring fields and JSON documents only if it is known to load them (serverOf).
// Otherwise it gets an error that names the key in place of the file. If such a key comes later, the
// connection is closed, and the replica gets the error when it asks again.
//
// Expiry. A namespace with local_deletion has no events for expired keys. It gives only the file, to a
// client that asks for no more.
//
// Order. A namespace orders the changes of a partition, and not those of several ones. So the client gets
// each partition's changes in order, and those of different partitions in any order.
//
// Starting anew. The client can't continue after a break: PSYNC always leads to a full copy. The
// connection is also closed, so that a replica copies again, after a change that commands can't express
// (errAnew), and when the log no longer has the next change.
//
// Memory. A connection holds one event of each partition, and a part of a key. What the client doesn't
// take in time ends the connection.
package psync
