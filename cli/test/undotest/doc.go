// Package undotest tests zankv-repair undo, with the real tools and real nodes in a bubble.
//
//zankv:test system norace
package undotest
