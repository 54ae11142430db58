// Package keyevent derives Redis's keyspace notifications from change events.
//
// The leader evaluates a command once, and what it changes becomes an event. The notifications follow from
// the event's mutations and the names of their commands. So nothing about them is in the log, and commands
// needn't know of them. names.go says what Redis calls each change. A new command needs a line there if its
// notification isn't named by the operation.
//
// A command that changes nothing makes no event, and so nobody is notified, where Redis in some cases
// notifies all the same.
//
// Everything here is pure. The conformance suite compares it with a real Redis.
package keyevent
