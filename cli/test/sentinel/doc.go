// Package sentinel tests the Sentinel ports against Redis's own Sentinel, and with stock clients.
//
//zankv:test system alone norace
package sentinel
