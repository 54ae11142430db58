// Package jsondoc reads, queries and edits JSON documents as text.
//
// A document is compact JSON: no white space between tokens, one way to write each string, and no
// member twice in an object. Parse makes it from any valid JSON, and keeps the order of members and
// the digits of numbers. The other functions take such a text. A value is a part of it, so reading one
// needs no tree, and an edit copies all the rest as it is.
//
// Paths are those of RedisJSON 2.6: JSONPath, which begins with "$" and finds any number of values, and
// legacy paths as in ".a.b", which name the first one. Legacy paths may also be spelled as in the
// original ZanKV (zanpath.go).
//
// Bounds: a document has at most MaxDepth levels. Find gives up after it has read maxScanned bytes,
// because a path such as $..*..* reads a document many times. No function panics, whatever the text.
//
// The package has its own reader because the well-known libraries lose the order of members or the
// digits of numbers, or have no JSONPath. All functions are pure.
package jsondoc
