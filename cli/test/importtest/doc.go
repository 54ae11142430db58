// Package importtest tests zankv-cdc import with real servers of Redis. `make conformance` repeats it with other
// releases.
//
//zankv:test release norace
package importtest
