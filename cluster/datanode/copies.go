package datanode

import "github.com/zankv/zankv/cluster/resp"

// Databases implements psync.Directory.
func (d directory) Databases(namespace string) []int {
	return append([]int{0}, d.n.furtherDatabases(namespace)...)
}

// LocalDeletion implements psync.Directory.
func (d directory) LocalDeletion(namespace string) bool { return d.n.deletesLocally(namespace) }

// nameOf returns the name of a client's namespace, or "" if it has none.
func nameOf(ns *resp.Namespace) string {
	if ns == nil {
		return ""
	}
	return ns.Name
}
