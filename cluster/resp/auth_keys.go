package resp

import (
	"github.com/zankv/zankv/cluster/command"
)

// ZanKV's SDK logs in to the shared port with AUTH <password>, and then sends keys that name their
// namespace. So the connection stays unbound and keeps the password. Each command compares it with
// the password of its keys' namespace.

// authKeys answers AUTH without a user name on an unbound connection. It refuses a password only if
// no namespace would serve the client, because it can't know which one the client will use. A password
// of no namespace counts as a guess even if AUTH accepts it, because the next command would test it.
func authKeys(who *session, r *command.Reply, password []byte) {
	var locked *Namespace
	var open bool // both stay zero if the throttle refuses the check
	who.try("any namespace", func() bool {
		locked, open = who.srv.opens(password)
		return locked != nil || !who.srv.anyPassword()
	})
	if locked == nil && (!open || who.refusal != "" || len(password) > maxUnauthBulk) {
		r.Error(wrongPass)
		return
	}
	if who.opened = ""; locked != nil {
		who.opened = locked.home()
		if who.join(who.tenant.name); who.surplus { // an anonymous connection counts from here on
			r.Error(tooManyClients)
			return
		}
	}
	who.password = append([]byte{}, password...)
	who.lookUp()
	r.OK()
}

// opens returns a namespace that has the password, or nil. open says whether some namespace has
// none.
func (s *Server) opens(password []byte) (locked *Namespace, open bool) {
	for ns := range s.backend.Namespaces() {
		if ns.Password == "" {
			open = true
		} else if ns.hasPassword(password) {
			locked = ns
		}
	}
	return locked, open
}

// anyPassword reports whether some namespace has a password.
func (s *Server) anyPassword() bool {
	for ns := range s.backend.Namespaces() {
		if ns.Password != "" {
			return true
		}
	}
	return false
}

// keysRefusal returns the error for an unbound client that may not use a namespace's keys, or "".
func (s *session) keysRefusal(ns *Namespace) (problem string) {
	switch {
	case ns.Password == "" && s.refusal != "":
		return s.passwordNeeded()
	case ns.Password == "" || s.password != nil && ns.hasPassword(s.password):
		return ""
	case s.password == nil:
		return noAuth
	}
	return wrongPass
}

// needsPassword reports whether the client has to log in before a command. A client that the guard
// refuses gets only keys for a password without a user name, and no commands about the node.
func (s *session) needsPassword(spec *command.Spec) bool {
	if s.password == nil || s.refusal == "" {
		return s.strict && spec.Flags&command.NoAuth == 0
	}
	const allowed = command.NoAuth | command.Unqueued // the commands of transactions are unqueued
	return spec.Scope == command.ScopeConnection && spec.Flags&allowed == 0 && spec.Name != "ping"
}
