// Package georep is a node's part in replication between clusters. Clusters receives other clusters'
// changes and reports the progress. Roles switches who may write to the partitions by hand, and Switches
// serves the tools that do so through a namespace's record.
//
// A node with a SyncRole has no vote and no keys. It sends the cluster's changes to another cluster,
// and whether it runs or not changes nothing for the others (learner.go).
package georep
