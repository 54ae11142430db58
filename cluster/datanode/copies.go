package datanode

import (
	"github.com/zankv/zankv/cluster/database"
	"github.com/zankv/zankv/cluster/resp"
)

// Databases implements psync.Directory.
func (d directory) Databases(namespace string) []int {
	all, numbers := d.n.opts.Meta.View().Namespaces, []int{0}
	if home := all[namespace]; home == nil || home.Database != 0 {
		return numbers
	}
	for number := 1; number < database.Count; number++ {
		if ns := all[database.Name(namespace, number)]; ns != nil && ns.Database == number && !ns.Deleted() {
			numbers = append(numbers, number)
		}
	}
	return numbers
}

// nameOf returns the name of a client's namespace, or "" if it has none.
func nameOf(ns *resp.Namespace) string {
	if ns == nil {
		return ""
	}
	return ns.Name
}
