package resp

import (
	"context"
	"crypto/subtle"

	"google.golang.org/grpc/peer"

	"github.com/zankv/zankv/cluster/auth/password"
)

// hasPassword reports whether given is the namespace's password. The first check of a password may be slow,
// so it belongs inside session.try.
func (ns *Namespace) hasPassword(given []byte) bool { return password.Matches(ns.Password, given) }

// try checks a password that the client gave for an account. A wrong one is logged, and makes later ones
// from the client's address wait. It may return false without calling right.
func (s *session) try(account string, right func() bool) bool {
	return s.srv.opt.Throttle.Try(s.srv.serving, s.from, account, right)
}

// admitsLane checks the password in a lane of a node that isn't known as a member. That node has only the
// stored form, so here the hash counts too. Only addresses in "allow" can open a stream.
func (s *Server) admitsLane(stream context.Context, ns *Namespace, given []byte) bool {
	if ns.Password == "" {
		return len(given) == 0
	}
	from := ""
	if p, ok := peer.FromContext(stream); ok {
		from = p.Addr.String()
	}
	return s.opt.Throttle.Try(stream, from, "namespace "+ns.Name, func() bool {
		return subtle.ConstantTimeCompare([]byte(ns.Password), given) == 1 || ns.hasPassword(given)
	})
}
