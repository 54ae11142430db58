// Package multisha computes the SHA-256 of many independent messages at once.
//
// Model. SHA-256 is serial within a message, but a vector register holds one word of each of
// several messages. A kernel compresses one block in each of these lanes: 8 with AVX2, 16 with
// AVX-512. A Batch collects messages, sorts them by length, and gives similar ones to the kernel
// together. A message without enough company goes to crypto/sha256. So does every message on other
// CPUs, and in a build with the tag purego.
//
// The kernel is chosen when the program starts. GODEBUG=cpu.avx512f=off, cpu.avx2=off and
// cpu.sha=off hide those instructions from the choice.
//
// Invariants:
//
//  1. The sums are those of crypto/sha256, in the order of the messages, with every kernel.
//  2. A kernel reads no byte outside the messages and their padding.
//  3. Beside the sums, a Batch keeps at most 1 MiB between calls, whatever it has hashed.
//
// Concurrency: a Batch is for one goroutine.
//
// The algorithm is that of FIPS 180-4, sections 5 and 6.2. DESIGN.md has the measurements.
package multisha
