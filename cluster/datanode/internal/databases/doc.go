// Package databases creates the databases behind SELECT at their first write. Until then it answers
// for them as for empty ones, once it has made sure that they don't exist (unused.go).
package databases
