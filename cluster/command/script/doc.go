// Package script runs Lua scripts and functions as Redis does. The language is Lua 5.1 itself, linked
// statically, with Redis's libraries (redis, cjson, cmsgpack, struct, bit), its sandbox and its error
// texts. DESIGN.md gives the reasons.
//
// # Model
//
// Compile turns a body into a Script, which any number of runs share. Eval runs it. The commands that
// it calls go to a Host, which evaluates them against the partition's state. So this package knows no
// state, and a script's effects are those of its commands.
//
// A machine is a Lua state. Scripts take one from a pool, and each Library has its own. The Go half of
// a machine (machine.go) and its C half (machine.c) exchange RESP; run.h is their interface.
//
// # Invariants
//
//  1. A script can't change what a later one sees. It gets read-only views of the global variables
//     and of the libraries (sandbox.c). Only a library's own local variables last from call to call.
//  2. A run ends. Its time (watchdog.c) and its memory (memory.c) are bounded, and a script can't
//     catch the error that ends it. Eval then returns that error, and the caller has to undo the
//     changes.
//  3. A script can't reach files, load bytecode or overflow the C stack (guards.c).
//
// # Cost
//
// A script that calls GET and SET costs about 2 µs more than the two commands. A new machine takes
// about 60 KiB, and keeps at most 16 MiB more between runs.
package script
