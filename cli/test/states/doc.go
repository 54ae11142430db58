// Package states holds topics of state records to the store, with a real broker. zankv-cdc verify is the oracle.
//
//zankv:test release norace
package states
