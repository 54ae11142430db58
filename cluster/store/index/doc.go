// Package index is the model of secondary indexes: definitions, queries, and the answers of partitions.
//
// A Definition names the keys of an index and the fields that it covers. A field's value gives terms:
// byte strings that sort as the values do. So each condition is a comparison of bytes, whatever the
// field's type. Parse reads FT.SEARCH or HIDX.FROM into a Request, and Bind turns that
// into a Query for one Definition.
//
// Invariants:
//
//  1. Decode(d.Code()) equals d, and equal definitions have equal codes.
//  2. Time and memory of parsing are linear in the arguments, whose size and depth are limited.
//  3. Merge gives the order that one partition with all keys would give.
//
// The package uses no clock, disk, network, randomness or goroutine. Definitions and queries are
// immutable, so any goroutine may use them. Errors have the text of a Redis error. DESIGN.md explains
// how indexes are stored, built and queried.
package index
