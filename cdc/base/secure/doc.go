// Package secure gives connections TLS, and says who is at their other end.
//
// TLS uses the same ports as clear text: a connection whose first byte is 0x16 begins a handshake, and no
// other protocol here begins so. It lies below all protocols. A listener of Keys.Listen and a connection
// of Keys.Client carry Redis, HTTP, gRPC or raft alike, and those needn't know of it.
//
// The subject of a certificate gives its holder's role: O is the cluster's id, OU the role, CN the name.
//
// Invariants:
//
//  1. A Peer has a role only if one of the authorities has signed its certificate.
//  2. Files that can't be used leave the last good ones in force. Keys.Status says why.
//  3. Accept never waits for a client.
//
// All methods may be called from any goroutine.
package secure
