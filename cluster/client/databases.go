package client

import (
	"slices"

	"github.com/zankv/zankv/cluster/database"
	"github.com/zankv/zankv/cluster/peer/replaypb"
)

// Database is a namespace that clients of its home reach with SELECT.
type Database struct {
	Name   string
	Home   string // equals Name if Number is 0
	Number int
}

// DatabaseOf returns which database of which namespace a name is. A node of an earlier release doesn't
// say, so then the name decides.
func DatabaseOf(top *replaypb.TopologyResponse, name string) Database {
	if top.GetNamesDatabases() {
		number := int(top.GetDatabases()[name])
		return Database{name, database.Home(name, number), number}
	}
	for number := 1; number < database.Count; number++ {
		if home := database.Home(name, number); home != name && slices.Contains(top.GetNamespaces(), home) {
			return Database{name, home, number}
		}
	}
	return Database{name, name, 0}
}

// Databases returns all that users mean by a namespace: itself, and then its further databases that
// exist, by number. The name of a database, such as default_db1, means only that one. top may be the
// topology of any namespace, or of none.
func Databases(top *replaypb.TopologyResponse, namespace string) []Database {
	all := []Database{DatabaseOf(top, namespace)}
	for number := 1; number < database.Count && all[0].Number == 0; number++ {
		name := database.Name(namespace, number)
		if d := DatabaseOf(top, name); d.Number == number && slices.Contains(top.GetNamespaces(), name) {
			all = append(all, d)
		}
	}
	return all
}
