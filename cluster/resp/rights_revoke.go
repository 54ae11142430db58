package resp

import (
	"bytes"
	"slices"

	"github.com/zankv/zankv/cluster/auth/acl"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/command/keyevent"
	"github.com/zankv/zankv/cluster/resp/pubsub"
)

// Subscriptions, MONITOR, copies, broadcasts and waits outlast their command. They end when their user loses
// the right to them, or their namespace gets a password that the client hasn't sent. The server checks waits
// and rights as soon as a namespace changes. Each sweep checks them too, because a command that passed its
// check before the change may begin one afterwards.

// revokeAll checks all connections after a change of users.
func (s *Server) revokeAll() {
	s.userChanges.Add(1)
	for _, c := range s.connections() {
		c.revoke()
	}
}

// revoke ends a wait that the user has no right to with an error, and anything else by closing the
// connection. Any goroutine may call it.
func (c *conn) revoke() {
	w, showsAll := c.blocked.Load(), c.monitor.Load() || c.copying.Load()
	if w == nil && !showsAll && !c.subs.any() && !c.tracking.broadcasts() {
		return
	}
	if w != nil && w.excluded() {
		w.unblock(command.UnblockError)
	}
	user := c.session.rightsNow()
	if user == nil {
		return
	}
	if w != nil && w.awaited.Spec != nil && user.Check(w.awaited.Spec, w.awaited.Args).Reason != acl.Allowed {
		w.unblock(command.UnblockError)
	}
	lost := func(prefix string) bool { return !user.MayAccessAll(nil, nil, []byte(prefix), acl.Read) }
	mode := c.tracking.mode.Load()
	if showsAll && lost("") || mode != nil && slices.ContainsFunc(mode.prefixes, lost) || !c.subs.allowedTo(user) {
		c.nc.Close()
	}
}

// rightsNow returns the present rights of the session's user. Any goroutine may call it.
func (s *session) rightsNow() *acl.User {
	s.mu.Lock()
	home, login := s.mu.home, s.mu.login
	s.mu.Unlock()
	if login == "" {
		return nil
	}
	ns, _ := s.srv.backend.Namespace(home)
	return ns.rightsOf(login)
}

// allowedTo reports whether a user may have all the subscriptions. Any goroutine may call it.
func (s *subscriptions) allowedTo(user *acl.User) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.checked == user {
		return true
	}
	for topic := range s.topics {
		if !user.MayUseChannel([]byte(topic.Name), topic.Kind == pubsub.Pattern) {
			return false
		}
	}
	s.mu.checked = user
	return true
}

// mayHear reports whether the user may get a message. A keyspace notification needs the right to read its key,
// whichever channel or pattern it comes by. Any goroutine may call it.
func (s *session) mayHear(m *pubsub.Message) bool {
	key, ok := keyevent.KeyOf(m.Channel, m.Payload)
	return !ok || s.rightsNow().MayAccess(key, acl.Read)
}

// remember copies the command of a wait for other goroutines. Its own arguments change while it waits.
func (w *wait) remember(spec *command.Spec, args [][]byte) {
	if w.c.session.rights == nil { // the namespace's own user never loses a right
		return
	}
	w.awaited = command.Queued{Spec: spec, Args: make([][]byte, len(args))}
	all := bytes.Join(args, nil)
	for i, arg := range args {
		w.awaited.Args[i], all = all[:len(arg)], all[len(arg):]
	}
}

// excluded reports whether the wait's namespace has been given a password that the client hasn't sent. Any
// goroutine may call it.
func (w *wait) excluded() bool {
	if w.open == "" {
		return w.c.excluded()
	}
	ns, ok := w.c.srv.backend.Namespace(w.open)
	return ok && ns.Password != ""
}

// unblockedError returns the error for a wait that was ended with command.UnblockError. An excluded client is
// disconnected after that reply. To do so earlier would lose an element that was already popped for it.
func (w *wait) unblockedError() (problem string) {
	if w.excluded() {
		w.c.closing = true
		return noAuth
	}
	d := w.c.session.rightsNow().Check(w.awaited.Spec, w.awaited.Args)
	if d.Reason == acl.Allowed {
		return command.ErrUnblocked
	}
	return w.c.deny(d.Reason, d.Object(w.awaited.Spec, w.awaited.Args))
}
