// Package script runs Lua scripts as Redis 7.2 does for EVAL. The language is Lua 5.1, with
// Redis's libraries (redis, cjson, cmsgpack, struct, bit), its sandbox and its error texts.
//
// # Model
//
// Compile turns a body into a Script, which any number of runs share. Run runs a Script. The
// commands that it calls go to a Host, which evaluates them against the partition's state. So this
// package knows no state, and a script's effects are those of its commands.
//
// gopher-lua parses, compiles and runs the code. It differs from the C implementation in details
// that scripts can see, so some parts of it are replaced:
//
//   - rewrite.go changes the syntax tree, so that strings are concatenated here. That gives
//     numbers the right text and bounds the length of the result.
//   - syntax.go checks the syntax first, and explain.go translates runtime errors. So both have
//     the texts of the C implementation.
//   - The libraries string, table and math, and many basic functions, are this package's own.
//
// One difference remains: pairs visits string keys in the order in which they were added.
//
// # Invariants
//
//  1. A run can't change what a later run sees. Scripts get read-only views of the global
//     variables and of the libraries (see sandbox.go).
//  2. A run ends. Its time and memory are bounded (see budget.go), and a script can't catch the
//     error that ends it. Run then returns that error, and the caller has to undo the changes.
//
// # Cost
//
// A run takes a Lua state from a pool. A script that calls GET and SET costs a few µs more than
// the two commands. A state takes about 100 KiB.
package script
