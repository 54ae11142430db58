// Package mainjob follows a write through each part of the main job, with the shipped commands as real
// processes. It has only tests. Package e2e has the details and the faults, and takes much longer to
// compile and run.
//
// The package runs alone, because each step after a long outage needs a core for up to half a minute.
//
//zankv:test alone norace
package mainjob
