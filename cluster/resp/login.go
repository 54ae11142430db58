package resp

import (
	"cmp"
	"strings"

	"github.com/zankv/zankv/cluster/auth/acl"
)

// account returns the namespace and the user that a client means by a name in AUTH. login is "" for the
// namespace's own user.
//
//	NAMESPACE        the namespace's own user
//	NAMESPACE/USER   one of its users
//	default          the own user of the namespace that the connection is bound to, if any
//	USER             on a namespace's ports, one of its users
func (s *session) account(name string) (home, login string) {
	home, login, _ = strings.Cut(name, "/")
	if name == acl.Default && s.mu.home != "" || s.kind != SharedPort && home != s.mu.home && name != "" {
		home, login = s.mu.home, name
	}
	if login == acl.Default || login == home {
		login = ""
	}
	return home, login
}

// authenticate logs the client in, and binds it to the user's namespace. It returns false and changes nothing
// if the user or the password is wrong.
func (s *session) authenticate(name string, password []byte) bool {
	home, login := s.account(name)
	ns, _ := s.srv.backend.Namespace(home)
	if !s.mayLogIn(ns, home, login, password) {
		s.loginFailed(ns, cmp.Or(login, acl.Default))
		return false
	}
	number := s.mu.database // it stays, as in Redis
	if home != s.mu.home {
		number = 0
	}
	s.mu.Lock()
	s.mu.home, s.mu.login = home, login
	if login != "" {
		s.mu.loginID = ns.Users[login].ID()
	}
	s.mu.Unlock()
	s.bind(home, number, true)
	return true
}

// mayLogIn checks a password. ns is nil if the namespace home doesn't exist. A user with nopass is only for
// the addresses that may use namespaces without a password.
func (s *session) mayLogIn(ns *Namespace, home, login string, password []byte) bool {
	switch {
	case login != "":
		u := ns.rightsOf(login)
		return s.try("user "+home+"/"+login, func() bool { return u.Accepts(password) && (!u.NoPass() || s.refusal == "") })
	case ns != nil && ns.Password == "":
		return true
	}
	return s.try("namespace "+home, func() bool { return ns != nil && ns.hasPassword(password) })
}

// author names the client in the audit log.
func (s *session) author() string { return "user " + s.mu.home + "/" + cmp.Or(s.mu.login, acl.Default) }
