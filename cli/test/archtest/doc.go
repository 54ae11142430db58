// Package archtest checks the structure of the source tree: imports point downwards, each heavy
// dependency has one importer, pure packages stay pure, every package has a comment, and the rules
// name only folders that exist.
//
// It has no code but its test, which reads the sources and compiles nothing.
//
//zankv:test check norace
package archtest
