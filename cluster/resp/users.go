package resp

import "github.com/zankv/zankv/cluster/auth/acl"

// rightsOf returns the rights of a user of the namespace, which may be nil. login is "" for the namespace's own
// user. The result is nil for that user, who may do everything, and acl.Nobody if there is no such user.
func (ns *Namespace) rightsOf(login string) *acl.User {
	switch {
	case login == "":
		return nil
	case ns == nil || ns.Users[login] == nil:
		return acl.Nobody
	}
	return ns.Users[login]
}

// revoked reports whether the client's login has ended: its user was deleted, or it is the namespace's own user
// and that is off. home may be nil. Other goroutines have to hold the lock.
func (s *session) revoked(home *Namespace) bool {
	if s.mu.login == "" {
		return s.mu.authed && home != nil && home.DefaultOff
	}
	u := home.rightsOf(s.mu.login)
	return u == acl.Nobody || u.ID() != s.mu.loginID
}

// refresh looks up the client's namespace and user, and ends the connection if its login has ended.
func (c *conn) refresh() {
	c.session.lookUp()
	c.lanes.replica = c.session.follows()
	if c.session.revoked(c.session.home) {
		c.session.rights, c.closing = acl.Nobody, true
	}
}

// NamespacesChanged closes the connections whose logins have ended, and ends what their users have lost the right
// to. Call it after Backend shows other users, or a namespace more or less. A client that logs in meanwhile
// notices the change by itself, in refresh.
func (s *Server) NamespacesChanged() {
	s.denials.prune(s.backend)
	s.revokeAll()
	for _, c := range s.connections() {
		who := &c.session
		who.mu.Lock()
		home, _ := s.backend.Namespace(who.mu.home)
		// A client that never logged in may still do so, unless it waits for the namespace's data.
		waits := who.mu.login == "" && home != nil && home.DefaultOff && (c.blocked.Load() != nil || c.listens())
		ends := waits || who.revoked(home)
		who.mu.Unlock()
		if ends && !who.changesUsers.Load() { // the author of the change gets its reply first
			c.nc.Close()
		}
		if c.excluded() {
			s.tenants.demote(who)
		}
	}
}
