// Package frontend connects the Redis front end (cluster/resp) to a node's replicas and to the cluster's
// other nodes. Backend is on the path of every command, so its lookups take no lock.
package frontend
