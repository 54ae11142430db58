package access

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"

	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	"github.com/zankv/zankv/cdc/base/direct"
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

	// Anybody is for a Rule that needs no right.
	Anybody

	allRights = OpenNamespaces | AllNamespaces | Replicate | Member | Operate
)

// stranger is the Who of a caller without rights.
const stranger = "unauthenticated client"

// Caller is the other end of a connection or the sender of a request.
type Caller struct {
	// Who names its role and the proof of it, as in "operator by token". It holds no secret.
	Who string
	// From is its address and port.
	From   string
	Rights Rights

	named bool   // it speaks TLS or has shown the token, so no web page has lent the process its own name
	login *login // nil without a password
}

// Has reports whether the caller has one of the given rights.
func (c Caller) Has(oneOf Rights) bool { return c.Rights&oneOf != 0 }

// String describes the caller for logs.
func (c Caller) String() string { return c.Who + " from " + c.From }

// OfConn returns the other end of a connection. to is this process's end. A certificate is known only
// after the connection's first read.
func (r *Rules) OfConn(from, to net.Addr) Caller {
	c := r.byAddress(ipOf(from), ipOf(to))
	p := secure.PeerOf(to)
	c.From, c.named = from.String(), p.TLS
	switch {
	case p.Role == secure.Syncer || p.Role == secure.Node && p.Cluster != r.opts.Cluster:
		c.Who = fmt.Sprintf("syncer %q of cluster %q by certificate", p.Name, p.Cluster)
		c.Rights |= Replicate
	case (p.Role == secure.Node || p.Role == secure.Operator) && p.Cluster == r.opts.Cluster:
		c.Who, c.Rights = fmt.Sprintf("%s %q by certificate", p.Role, p.Name), allRights
	}
	return c
}

func (r *Rules) byAddress(ip, own netip.Addr) Caller {
	var c Caller
	switch {
	case !r.opts.DistrustLoopback && (ip.IsLoopback() || ip.IsValid() && ip == own):
		c = Caller{Who: "this machine", Rights: allRights}
	case r.opts.IsHost != nil && r.opts.IsHost(ip):
		c = Caller{Who: "address of the cluster", Rights: allRights}
	case r.opts.Unguarded:
		c = Caller{Who: "allowed address", Rights: OpenNamespaces | Operate | AllNamespaces}
	case slices.ContainsFunc(r.opts.Allow, func(p netip.Prefix) bool { return p.Contains(ip) }):
		c = Caller{Who: "allowed address", Rights: OpenNamespaces | Operate}
	default:
		return Caller{Who: stranger}
	}
	switch {
	case r.requiresTLS() || r.opts.Token != "" && !c.Has(Member):
		c.Rights = OpenNamespaces
	case r.opts.Token != "":
		c.Rights &^= Operate
	}
	return c
}

type callerKey struct{}

// NewContext returns a context from which OfRequest and OfCall take the caller, so that its token and its
// password are checked once.
func NewContext(ctx context.Context, c Caller) context.Context {
	return context.WithValue(ctx, callerKey{}, c)
}

// OfRequest returns the sender of an HTTP request. The password comes by basic authentication.
func (r *Rules) OfRequest(req *http.Request) Caller {
	if c, ok := req.Context().Value(callerKey{}).(Caller); ok {
		return c
	}
	return r.SenderOf(req)
}

// SenderOf is OfRequest without regard to a caller in the request's context.
func (r *Rules) SenderOf(req *http.Request) Caller {
	ctx := req.Context()
	to, _ := ctx.Value(http.LocalAddrContextKey).(net.Addr)
	from, _ := netip.ParseAddrPort(req.RemoteAddr) // an invalid address has no rights
	c := r.OfConn(net.TCPAddrFromAddrPort(from), to)
	user, given, _ := req.BasicAuth()
	c.login = &login{user: user, password: given, several: req.Method == http.MethodGet}
	return r.withBearer(ctx, c, req.Header.Values("Authorization"))
}

// OfCall returns the sender of a gRPC call, given the call's context.
func (r *Rules) OfCall(ctx context.Context) Caller {
	if c, ok := ctx.Value(callerKey{}).(Caller); ok {
		return c
	}
	from, ok := peer.FromContext(ctx)
	if !ok {
		from = &peer.Peer{Addr: &net.TCPAddr{}}
	}
	c := r.OfConn(from.Addr, from.LocalAddr)
	if given := metadata.ValueFromIncomingContext(ctx, direct.PasswordKey); len(given) > 0 {
		c.login = &login{password: given[len(given)-1]} // the call's own follows that of the environment
		// The environment's user goes with the environment's password only.
		if user := metadata.ValueFromIncomingContext(ctx, direct.UserKey); len(user) == len(given) {
			c.login.user = user[len(user)-1]
		}
	}
	return r.withBearer(ctx, c, metadata.ValueFromIncomingContext(ctx, "authorization"))
}
