// Package database names the namespaces that clients of another namespace reach with SELECT. A namespace is
// database 0 of its clients. Each further database is a namespace of its own: number 1 of jobs is jobs_db1.
package database

import (
	"strconv"
	"strings"
)

// Count is the number of databases that clients can select, as in Redis.
const Count = 16

// Name returns the name of the namespace that is a database of the namespace home.
func Name(home string, number int) string {
	if number == 0 {
		return home
	}
	return home + suffix(number)
}

// Belongs reports whether a name is home, or that of one of its databases.
func Belongs(name, home string) bool {
	for number := range Count {
		if name == Name(home, number) {
			return true
		}
	}
	return false
}

// Home is the inverse of Name.
func Home(name string, number int) string {
	if number == 0 {
		return name
	}
	return strings.TrimSuffix(name, suffix(number))
}

func suffix(number int) string { return "_db" + strconv.Itoa(number) }
