package resp

import (
	"context"

	"github.com/zankv/zankv/cluster/auth/access"
)

// operatorUser is the user name that goes with the operator's token. No namespace can have it.
const operatorUser = "@operator"

// caller returns the client as of now: the mode of TLS and the cluster's addresses may change.
func (s *session) caller() access.Caller {
	if s.srv.opt.Guard == nil {
		return access.Caller{}.WithToken()
	}
	c := s.srv.opt.Guard.OfConn(s.socket.RemoteAddr(), s.socket.LocalAddr())
	if s.hasToken {
		return c.WithToken()
	}
	return c
}

func (s *session) isOperator() bool { return s.caller().Has(access.Operate) }

// identify notes whether the client may use namespaces without a password. Its certificate is known after
// the first read.
func (s *session) identify() {
	if s.srv.opt.Guard != nil {
		s.refusal = s.srv.opt.Guard.Refusal(s.caller())
	}
	s.identified = true
	s.confined.Store(s.refusal != "")
}

// logIn checks a user's password or the operator's token. The token changes neither namespace nor user.
func (s *session) logIn(user string, secret []byte) bool {
	if user != operatorUser {
		return s.authenticate(user, secret)
	}
	guard := s.srv.opt.Guard
	if guard == nil || !guard.IsToken(context.Background(), s.caller(), string(secret)) {
		return false
	}
	s.hasToken = true
	s.identify()
	s.lookUp()
	s.maybeAdmit()
	return true
}

// reach returns a function that reports whether the client may see, close or unblock a connection. The
// operator reaches all, and others those that are bound to their own namespace.
func (s *session) reach() func(other *conn) bool {
	all := s.isOperator()
	return func(other *conn) bool {
		if all || &other.session == s {
			return true
		}
		other.session.mu.Lock()
		defer other.session.mu.Unlock()
		return other.session.mu.home == s.mu.home && s.mu.home != ""
	}
}

// reachable returns the connection with an id if the client reaches it, and otherwise nil.
func (s *session) reachable(id uint64) *conn {
	if other := s.srv.connection(id); other != nil && s.reach()(other) {
		return other
	}
	return nil
}
