// Package released tests that the current version can open data folders of earlier versions. A
// version that changes a format adds a sample of the previous version.
//
// A sample is testdata/COMMIT.tar.zst, made by the version of that commit. For each cluster, such as
// dc-a, it has the data folder of a stopped `zankv local --nodes 1 --cluster-id dc-a`, and a file
// dc-a.json with the cluster's keys: type, expire_at (EXPIRETIME) and value. Each character of a
// string in this file stands for one byte. The two clusters of 9af29be replicate with each other.
package released
