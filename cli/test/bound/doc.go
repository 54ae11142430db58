// Package bound tests that a real node lives within 1 GiB of memory, whatever its clients do.
//
// The node runs in a control group with that limit if the user may create one. Otherwise memory_bytes
// tells it the bound. In both cases the test fails if the node's resident size ever exceeds it.
// ZANKV_EFFORT=40 writes ten times as much data as the node has memory.
//
//zankv:test release alone norace
package bound
