// Package released tests that the current version works with the files and programs of earlier
// versions. A version that changes a format adds a sample of the previous version.
//
// A sample is testdata/COMMIT.tar.zst, made by the version of that commit. In its JSON files, each
// character of a key, value or argument stands for one byte. There are two kinds of samples.
//
// The older ones have, for each cluster such as dc-a, the data folder of a stopped
// `zankv local --nodes 1 --cluster-id dc-a`, and a file dc-a.json with the cluster's keys: type,
// expire_at (EXPIRETIME) and value. The two clusters of 9af29be replicate with each other.
//
// A full sample, such as 7c11943e, has these parts:
//
//	cluster/    the data folder of a stopped `zankv local --nodes 1 --partitions 2`
//	backup/     a backup of an earlier state
//	archive/    the changes since the backup, as a file:// changefeed wrote them
//	reads.json  a list of [database, command, reply] for the last state; DBSIZE is each database's first
//
// fullSamples says which databases the backup and the archive cover, and which users the cluster has.
//
// TestRecentReleases and TestMixedVersions build releases 1.1.0 to 1.5.0 from the git history, and switch
// between clusters with programs of those and of the current version. TestGrownTopics continues Kafka topics that
// 1.2.0 has grown. TestForwardingBetweenReleases mixes nodes of 1.4.0 or 1.5.0 with current ones in one cluster.
//
//zankv:test system first norace
package released
