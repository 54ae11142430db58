// Package api tests that programs written for the last release still compile. It has only tests.
//
// The API consists of the exported names of the public packages, and of all our types that those
// mention, directly or through other types. The constants of such a type belong to it. If such a
// type moves or gets another name, an alias must stay in its old place.
//
// testdata/release.api has the API of the last release, and its first line names the commit. The
// file is Go source, so any version of Go reads it and the test needs no git history. After a
// release, renew it with the variables that `make rocksdb` prints:
//
//	go test ./cli/test/api -run TestCompatible -release COMMIT
//
// apidiff judges the changes. It follows aliases only within a package, so both sides are flattened
// into one package first. There, cdc/event.Position is called Cdc_event_Position.
//
//zankv:test check norace
package api
