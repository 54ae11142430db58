// Package auth applies the access rules to a node's HTTP routes, gRPC methods and users.
//
// Invariants:
//
//  1. A route or a method without a rule is refused (ruleshttp.go, rulesgrpc.go).
//  2. Without a password, nothing is read or changed for a connection from outside this machine, the
//     cluster and Options.Allow. That includes the keys in statistics, whose handlers call MayRead.
package auth
