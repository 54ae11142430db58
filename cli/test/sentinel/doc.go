// Package sentinel tests the Sentinel ports against Redis's own Sentinel, and with stock clients.
//
//zankv:test release alone norace
package sentinel
