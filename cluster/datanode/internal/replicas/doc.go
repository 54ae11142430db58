// Package replicas holds the table in which a node's parts find its namespaces, replicas and leaders.
//
// Only package lifecycle changes the table. Readers take no lock, and may run on any goroutine.
package replicas
