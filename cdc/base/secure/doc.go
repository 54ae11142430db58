// Package secure gives connections TLS, and says who is at their other end.
//
// TLS uses the same ports as clear text: a connection whose first byte is 0x16 begins a handshake, and no
// other protocol here begins so. It lies below all protocols. A listener of Keys.Listen and a connection
// of Keys.Client carry Redis, HTTP, gRPC or raft alike, and those needn't know of it.
//
// The subject of a certificate gives its holder's role: O is the cluster's id, OU the role, CN the name.
//
// A data node or a placement driver has a Gate, which applies the cluster's Modes to all its connections.
// A gate dials TLS as soon as both ends have certificates, even in the mode Accept. A process gets its
// certificate by a restart, which replaces its connections anyway. So raising the mode finds no connection
// between nodes in clear text, and has to end none. A change of the authority ends none either (renew.go).
//
// Invariants:
//
//  1. A Peer has a role only if one of the authorities has signed its certificate.
//  2. Files that can't be used leave the last good ones in force. Keys.Status says why.
//  3. Accept never waits for a client.
//  4. A gate dials only nodes, and in clear text only in the mode Accept.
//  5. A gate ends a connection within seconds when the modes forbid it, or when the authority of its other
//     end is removed and that end shows no other certificate.
//
// All methods may be called from any goroutine.
package secure
