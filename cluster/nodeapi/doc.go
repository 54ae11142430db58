// Package nodeapi defines a data node's HTTP API for the node and for the programs that call it.
//
// It has the JSON types that both sides use, the functions with which handlers answer, and the
// client. A type that no other package reads stays beside its handler.
//
// Releases meet during an upgrade, so two rules hold:
//
//  1. A field keeps its JSON name and type.
//  2. A reader ignores unknown fields, and finds the zero value in a field that an older node lacks.
//
// The package builds without cgo.
package nodeapi
