// Package sentinel tests the Sentinel ports against Redis's own Sentinel, and with stock clients.
// It also compares them with a load balancer and a DNS name.
//
//zankv:test release alone norace
package sentinel
