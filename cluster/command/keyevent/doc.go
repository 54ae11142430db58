// Package keyevent derives Redis's keyspace notifications from change events.
//
// The leader evaluates a command once, and what it changes becomes an event. The notifications follow from
// the event's mutations and the names of their commands. So nothing about them is in the log, and commands
// needn't know of them. names.go says what Redis calls each change. A new command needs a line there if its
// notification isn't named by the operation.
//
// A command that changes nothing makes no event. Where Redis notifies all the same, the leader passes the
// command's touch as a mutation (see command.Toucher).
//
// Everything here is pure. The conformance suite compares it with a real Redis.
package keyevent
