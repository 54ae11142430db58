// Package psynctest tests copies of namespaces (cluster/resp/psync) with the programs of Redis.
//
//zankv:test system
package psynctest
