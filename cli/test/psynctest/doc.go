// Package psynctest tests copies of namespaces (cluster/resp/psync) with the programs of Redis.
package psynctest
