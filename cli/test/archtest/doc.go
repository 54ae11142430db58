// Package archtest checks the structure of the source tree: imports point downwards, each heavy
// dependency has one importer, pure packages stay pure, and every package has a comment.
//
// It has no code but its test, which reads the sources and compiles nothing.
package archtest
