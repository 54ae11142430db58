// Package datadir names, reads and writes the small files of a node's data directory.
//
// A data directory belongs to one process at a time (Lock), and to one node id and role for ever (Identify,
// CheckRole). A replica's directory names its namespace's magic code and its raft id. Write replaces a
// file atomically.
package datadir
