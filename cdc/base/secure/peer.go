package secure

import (
	"crypto/x509"
	"net"
	"slices"
	"strings"
)

// Role is what a certificate says that its holder is.
type Role string

// The roles. A certificate with any other OU is an Application's.
const (
	Node        Role = "node"        // a data node or a placement driver
	Operator    Role = "operator"    // a person with the tools
	Syncer      Role = "syncer"      // it carries changes between clusters
	Application Role = "application" // a Redis client; its certificate gives it no right
)

// Peer is the other end of a connection.
type Peer struct {
	TLS bool
	// The other fields are empty if it has shown no certificate.
	Role          Role
	Cluster, Name string
}

func peerOf(cert *x509.Certificate) Peer {
	p := Peer{TLS: true, Role: Application, Name: cert.Subject.CommonName}
	if o := cert.Subject.Organization; len(o) == 1 {
		p.Cluster = o[0]
	}
	if ou := cert.Subject.OrganizationalUnit; len(ou) == 1 && slices.Contains([]Role{Node, Operator, Syncer}, Role(ou[0])) {
		p.Role = Role(ou[0])
	}
	return p
}

// localAddr is the local address of an accepted connection. Servers of HTTP and gRPC show their handlers
// a connection's addresses and nothing else, so this one leads back to it.
type localAddr struct {
	net.Addr
	conn *Conn
}

// PeerOf returns the other end of a connection, given its local address. It doesn't wait: before the
// connection's first read or write has returned, and for other listeners, it returns the zero Peer.
func PeerOf(local net.Addr) Peer {
	if a, ok := local.(localAddr); ok {
		if s := a.conn.stream.Load(); s != nil {
			return s.peer
		}
	}
	return Peer{}
}

// Plain returns a connection's local address as its network has made it.
func Plain(local net.Addr) net.Addr {
	if a, ok := local.(localAddr); ok {
		return a.Addr
	}
	return local
}

// Label notes the name that the client of a connection has given itself, for Gate.Report. local is the
// connection's local address.
func Label(local net.Addr, name string) {
	if a, ok := local.(localAddr); ok && !PeerOf(local).TLS {
		name = strings.ToValidUTF8(strings.Clone(name[:min(len(name), longestName)]), "")
		a.conn.name.Store(&name)
	}
}

const longestName = 64
