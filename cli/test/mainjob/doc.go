// Package mainjob follows a write through each part of the main job, with the shipped commands as real
// processes. It has only tests. Package e2e has the details and the faults, and takes much longer to
// compile and run.
//
//zankv:test first norace
package mainjob
