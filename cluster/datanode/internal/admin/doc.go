// Package admin carries out the operations that operators and placement drivers request over HTTP:
// changes of raft groups, compaction, comparing replicas, removing ranges, indexes and key statistics.
package admin
