// Package keyevent derives Redis's keyspace notifications from change events.
//
// The leader evaluates a command once, and what it changes becomes an event. The notifications follow from
// the event's mutations and the names of their commands. So nothing about them is in the log, and commands
// don't send them. names.go says what Redis calls each operation. A command with other notifications has a
// Naming in its Spec.
//
// A command that changes nothing makes no event. Where Redis notifies all the same, the leader passes the
// command's touch as a mutation (see command.Toucher).
//
// Everything here is pure. The conformance suite compares it with a real Redis.
package keyevent
