package resp

import (
	"strings"

	"github.com/zankv/zankv/cluster/auth/acl"
	"github.com/zankv/zankv/cluster/command"
)

// clientFilter selects the connections for CLIENT KILL. A zero field matches any.
type clientFilter struct {
	id          uint64
	kind        string
	user        string // as session.user returns it
	home        string // the namespace of user, if that is an ACL user
	addr, laddr string
	skipMe      bool
}

// clientKill answers CLIENT KILL. The old form closes one connection by its address, the new one
// all that match.
func clientKill(c *conn, r *command.Reply, args [][]byte) {
	if len(args) == 3 {
		if c.kill(&clientFilter{addr: string(args[2])}) == 0 {
			r.Error("ERR No such client")
			return
		}
		r.OK()
		return
	}
	f, problem := parseKill(&c.session, args[2:])
	if problem != "" {
		r.Error(problem)
		return
	}
	r.Int(c.kill(f))
}

func parseKill(who *session, args [][]byte) (f *clientFilter, problem string) {
	f = &clientFilter{skipMe: true}
	if len(args)%2 != 0 {
		return nil, "ERR syntax error"
	}
	for ; len(args) > 0; args = args[2:] {
		value := string(args[1])
		switch strings.ToLower(string(args[0])) {
		case "id":
			n, ok := command.ParseInt(args[1])
			if !ok || n < 1 {
				return nil, "ERR client-id should be greater than 0"
			}
			f.id = uint64(n)
		case "type":
			if f.kind, problem = clientType(value); problem != "" {
				return nil, problem
			}
		case "addr":
			f.addr = value
		case "laddr":
			f.laddr = value
		case "user":
			if !f.setUser(who, value) {
				return nil, "ERR No such user '" + value + "'"
			}
		case "skipme":
			if f.skipMe = isWord(args[1], "yes"); !f.skipMe && !isWord(args[1], "no") {
				return nil, "ERR syntax error"
			}
		default:
			return nil, "ERR syntax error"
		}
	}
	return f, ""
}

// setUser restricts the filter to one user's connections. name is a user of the caller's namespace,
// NAMESPACE/USER, or NAMESPACE for its default user. It returns false if the user doesn't exist.
func (f *clientFilter) setUser(who *session, name string) bool {
	home, login, _ := strings.Cut(name, "/")
	if who.home != nil && who.home.Users[name] != nil {
		home, login = who.home.Name, name
	}
	ns, known := who.srv.backend.Namespace(home)
	if login == "" {
		f.home, f.user = "", name
		return known && home == name || name == acl.Default
	}
	f.home, f.user = home, login
	return ns.rightsOf(login) != acl.Nobody
}

// clientType parses a type of client. Redis counts monitors as replicas.
func clientType(word string) (kind, problem string) {
	switch kind = strings.ToLower(word); kind {
	case "normal", "master", "replica", "pubsub":
		return kind, ""
	case "slave":
		return "replica", ""
	}
	return "", "ERR Unknown client type '" + word + "'"
}

// ofType reports whether the connection is of a type.
func (c *conn) ofType(kind string) bool {
	switch kind {
	case "normal":
		return !c.monitor.Load() && !c.subs.any()
	case "replica":
		return c.monitor.Load()
	case "pubsub":
		return c.subs.any() && !c.monitor.Load()
	}
	return false
}

// listens reports whether the client waits for more than replies, so that it may be idle.
func (c *conn) listens() bool {
	return c.monitor.Load() || c.subs.any() || c.tracking.redirectedTo.Load()
}

// fits reports whether a connection matches. Any goroutine may call it.
func (f *clientFilter) fits(c *conn) bool {
	c.session.mu.Lock()
	user, home := c.session.user(), c.session.mu.home
	if c.session.mu.login == "" {
		home = ""
	}
	c.session.mu.Unlock()
	return (f.id == 0 || f.id == c.session.id) && (f.kind == "" || c.ofType(f.kind)) &&
		(f.user == "" || f.user == user && f.home == home) &&
		(f.addr == "" || f.addr == c.nc.RemoteAddr().String()) && (f.laddr == "" || f.laddr == c.nc.LocalAddr().String())
}

// kill closes the matching connections and returns their number. This connection is closed after
// its reply.
func (c *conn) kill(f *clientFilter) (n int64) {
	reaches := c.session.reach()
	for _, other := range c.srv.connections() {
		if other == c && f.skipMe || !reaches(other) || !f.fits(other) || other.killed.Swap(true) {
			continue
		}
		n++
		if other == c {
			c.closing = true
			continue
		}
		other.presence.left.Store(true)
		other.nc.Close() // ends reading and writing, and the wait of a blocking command
	}
	c.srv.forwarder.cancelLeft()
	c.srv.paused.wake()
	return n
}
