// Package testkit gives tests their clock, their random numbers and one way to wait.
//
// A test with timeouts or elections runs in a [Bubble], over the network of package memnet. A test
// of real processes takes its ports from package freeport. Both wait with [Eventually] or [Await]
// where no event announces a state. deployments/manual/developing.md says which kind to write.
package testkit
