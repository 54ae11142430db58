package access

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	"github.com/zankv/zankv/cdc/base/secure"
)

// Rights are a set of things that a caller may do.
type Rights uint8

// The rights.
const (
	OpenNamespaces Rights = 1 << iota // use the namespaces that have no password
	AllNamespaces                     // use any namespace over HTTP and gRPC without its password
	Replicate                         // read and write any namespace as replication between clusters does
	Member                            // do what nodes and placement drivers ask of each other
	Operate                           // reach files, the environment, other hosts and other namespaces

	allRights = OpenNamespaces | AllNamespaces | Replicate | Member | Operate
)

// Caller is the other end of a connection or the sender of a request.
type Caller struct {
	// Who names its role and the proof of it, as in "operator by token". It holds no secret.
	Who string
	// From is its address and port.
	From   string
	Rights Rights
}

// Has reports whether the caller has one of the given rights.
func (c Caller) Has(oneOf Rights) bool { return c.Rights&oneOf != 0 }

// String describes the caller for logs.
func (c Caller) String() string { return c.Who + " from " + c.From }

// OfConn returns the other end of a connection. to is this process's end. A certificate is known only
// after the connection's first read.
func (r *Rules) OfConn(from, to net.Addr) Caller {
	c := r.byAddress(ipOf(from), ipOf(to))
	c.From = from.String()
	switch p := secure.PeerOf(to); {
	case p.Role == secure.Syncer || p.Role == secure.Node && p.Cluster != r.opts.Cluster:
		c.Who = fmt.Sprintf("syncer %q of cluster %q by certificate", p.Name, p.Cluster)
		c.Rights |= Replicate
	case (p.Role == secure.Node || p.Role == secure.Operator) && p.Cluster == r.opts.Cluster:
		c.Who, c.Rights = fmt.Sprintf("%s %q by certificate", p.Role, p.Name), allRights
	}
	return c
}

func (r *Rules) byAddress(ip, own netip.Addr) Caller {
	required := r.opts.Mode != nil && r.opts.Mode() == secure.Require
	var c Caller
	switch {
	case ip.IsLoopback() || ip.IsValid() && ip == own:
		c = Caller{Who: "this machine", Rights: allRights}
	case slices.ContainsFunc(r.opts.Hosts(), func(host string) bool { return r.names.isOf(host, ip) }):
		c = Caller{Who: "address of the cluster", Rights: allRights}
	case r.opts.Unguarded:
		c = Caller{Who: "allowed address", Rights: OpenNamespaces | Operate | AllNamespaces}
	case slices.ContainsFunc(r.opts.Allow, func(p netip.Prefix) bool { return p.Contains(ip) }):
		c = Caller{Who: "allowed address", Rights: OpenNamespaces | Operate}
	default:
		return Caller{Who: "unauthenticated client"}
	}
	switch {
	case required || r.opts.Token != "" && !c.Has(Member):
		c.Rights = OpenNamespaces
	case r.opts.Token != "":
		c.Rights &^= Operate
	}
	return c
}

// WithToken returns the caller as the operator if token is the operator's, and otherwise unchanged.
func (r *Rules) WithToken(c Caller, token string) (_ Caller, ok bool) {
	given, want := sha256.Sum256([]byte(token)), sha256.Sum256([]byte(r.opts.Token)) // hides the length
	if r.opts.Token == "" || subtle.ConstantTimeCompare(given[:], want[:]) != 1 {
		return c, false
	}
	if c.Rights != allRights {
		c.Who, c.Rights = "operator by token", allRights
	}
	return c, true
}

func (r *Rules) withAuthorization(c Caller, values []string) Caller {
	for _, value := range values {
		if token, ok := strings.CutPrefix(value, "Bearer "); ok {
			c, _ = r.WithToken(c, token)
			break
		}
	}
	return c
}

// OfRequest returns the sender of an HTTP request.
func (r *Rules) OfRequest(req *http.Request) Caller {
	to, _ := req.Context().Value(http.LocalAddrContextKey).(net.Addr)
	from, _ := netip.ParseAddrPort(req.RemoteAddr) // an invalid address has no rights
	return r.withAuthorization(r.OfConn(net.TCPAddrFromAddrPort(from), to), req.Header.Values("Authorization"))
}

// OfCall returns the sender of a gRPC call, given the call's context.
func (r *Rules) OfCall(ctx context.Context) Caller {
	from, ok := peer.FromContext(ctx)
	if !ok {
		from = &peer.Peer{Addr: &net.TCPAddr{}}
	}
	return r.withAuthorization(r.OfConn(from.Addr, from.LocalAddr), metadata.ValueFromIncomingContext(ctx, "authorization"))
}
