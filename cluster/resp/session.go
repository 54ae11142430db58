package resp

import (
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cluster/auth/acl"
	"github.com/zankv/zankv/cluster/store"
)

// session has the settings of a client: the namespace that it is bound to, and the values that it
// set with SELECT, HELLO, AUTH, CLIENT and READONLY. Only the connection's goroutine writes it. So that
// goroutine reads the fields under mu without the lock.
type session struct {
	srv      *Server
	id       uint64
	kind     PortKind
	born     time.Time
	from     string     // the client's address
	socket   net.Conn   // nil if the session has no connection of its own
	ns       *Namespace // the namespace mu.bound as of this round; nil if it doesn't exist
	home     *Namespace // the namespace mu.home, likewise
	standIn  *Namespace // for ns, if it is a database that didn't exist in this round
	rights   *acl.User  // the client's user in home as of this round; nil if it may do everything
	strict   bool       // the client has yet to give a password
	refusal  string     // why the client needs a password even where a namespace has none; "" if it doesn't
	readonly bool       // READONLY
	noLoop   uint64     // id, if the client tracks keys and doesn't want to hear of its own changes; else 0
	prefix   string     // namespace of the last key that named one (shared port)
	password []byte     // for keys that name their namespace (auth_keys.go); nil if the client gave none
	opened   string     // a namespace with that password, or ""
	// loginFailed records a wrong password in a namespace's ACL LOG.
	loginFailed  func(ns *Namespace, user string)
	changesUsers atomic.Bool // ACL SETUSER or ACL DELUSER is running
	checksums    atomic.Bool // the client has asked for them; see conn.maybeBeginChecksums

	tenant    *tenant     // nil if the session has no connection of its own; written under tenants.mu
	surplus   bool        // the namespace that it has named has no room for it
	anonymous atomic.Bool // see anonymous.go; written under tenants.mu
	settled   bool        // it has ended or is the operator's, and so never becomes anonymous; under tenants.mu
	abandoned atomic.Bool // another client has displaced it

	// needsMaster says that this round had a command that is of no use in a standby; dismissMisled clears it.
	needsMaster bool

	identified bool        // refusal is known
	hasToken   bool        // the client gave the operator's token
	confined   atomic.Bool // refusal isn't ""; for other goroutines

	mu struct {
		sync.Mutex
		home                      string // namespace that the connection is bound to, or empty: it has the password, the channels and database 0
		database                  int    // SELECT
		bound                     string // namespace with that database, which has the connection's keys
		authed                    bool   // the client gave the password of home
		login                     string // the ACL user of home that the client logged in as; "" for acl.Default
		loginID                   uint64 // its acl.User.ID
		resp3                     bool
		noEvict, noTouch          bool
		name, libName, libVersion string

		named []string // the namespaces that its keys have named (shared port)
	}
}

func (s *session) init(srv *Server, kind PortKind, namespace string) {
	s.srv, s.kind, s.born = srv, kind, srv.now()
	s.mu.home, s.mu.bound = namespace, namespace
}

// user returns the name of the client's user. That of a namespace's own user is the namespace's, once the
// client has logged in. Other goroutines have to hold the lock.
func (s *session) user() string {
	switch {
	case s.mu.login != "":
		return s.mu.login
	case s.mu.authed:
		return s.mu.home
	}
	return acl.Default
}

// label passes the client's name on to the list of clients without TLS.
func (s *session) label(name string) {
	if s.socket != nil {
		secure.Label(s.socket.LocalAddr(), name)
	}
}

// reset returns the session to its initial state.
func (s *session) reset() {
	s.mu.Lock()
	s.mu.name, s.mu.resp3, s.mu.noEvict, s.mu.noTouch = "", false, false, false
	s.mu.Unlock()
	s.readonly, s.hasToken = false, false
	s.identify()
	if s.kind == SharedPort {
		s.bind("", 0, false)
	} else {
		s.bind(s.mu.home, 0, false)
	}
}

// clusterEnabled reports whether cluster clients can use the namespace. Applications name their keys by the
// answer, so it is the same in all databases, used or not.
func (s *session) clusterEnabled() bool { return s.hasSlots() && !s.standalone() }

// hasSlots reports whether the namespace's keys are spread by Redis's slots.
func (s *session) hasSlots() bool { return s.home != nil && s.home.Hash == store.HashCRC16 }

// standalone reports whether the client has to see a single Redis.
func (s *session) standalone() bool {
	return s.home != nil && s.home.Standalone && s.kind != ClusterPort
}

// bind binds the session to a database of a namespace. authed says whether the client has given the password of
// that namespace.
func (s *session) bind(home string, number int, authed bool) {
	s.mu.Lock()
	s.mu.home, s.mu.database, s.mu.bound, s.mu.authed = home, number, database.Name(home, number), authed
	if !authed {
		s.mu.login = ""
	}
	s.mu.Unlock()
	s.password = nil
	s.lookUp()
	if !s.anonymous.Load() {
		s.join(home)
	}
	s.maybeAdmit()
}

// lookUp refreshes the bound namespaces.
func (s *session) lookUp() {
	s.home, s.standIn = nil, nil
	if s.mu.home != "" {
		s.home, _ = s.srv.backend.Namespace(s.mu.home)
	}
	s.ns = s.home
	if s.mu.database != 0 {
		s.ns = s.srv.database(s.mu.bound, s.mu.database)
	}
	s.rights = s.home.rightsOf(s.mu.login)
	secret := s.home != nil && s.home.Password != ""
	s.strict = secret && !s.mu.authed || !secret && s.refusal != "" && s.password == nil && s.mu.login == ""
}

// passwordNeeded returns the error for a client that has yet to give a password.
func (s *session) passwordNeeded() string {
	if s.refusal == "" || s.home != nil && s.home.Password != "" {
		return noAuth
	}
	s.srv.opt.Guard.LogRefusal(s.caller(), s.refusal)
	return "DENIED " + s.refusal
}

// namespace looks up the namespace in a key's prefix.
func (s *session) namespace(name, cmd, key []byte) (*Namespace, string) {
	if string(name) != s.prefix {
		s.prefix = string(name)
	}
	ns, ok := s.srv.backend.Namespace(s.prefix)
	if !ok {
		return nil, withCommandAndKey(noNamespace, cmd, key)
	}
	if problem := s.keysRefusal(ns); problem != "" {
		return nil, problem
	}
	if s.tenant != nil && s.tenant.name == "" {
		if s.join(ns.home()); s.surplus {
			return nil, tooManyClients
		}
	}
	if !slices.Contains(s.mu.named, ns.Name) {
		s.mu.Lock()
		s.mu.named = append(s.mu.named, ns.Name)
		s.mu.Unlock()
	}
	return ns, ""
}

// owner returns the owner of the connection's commands.
func (s *session) owner() owner {
	if s.password != nil {
		if locked, _ := s.srv.opens(s.password); locked != nil {
			return owner{locked.home(), true}
		}
	}
	return owner{s.mu.home, s.home != nil && s.home.Password != ""}
}

// maySee reports whether this connection may see an owner's commands.
func (s *session) maySee(o owner) bool {
	return !o.private && s.refusal == "" || o.namespace == s.mu.home && !s.strict
}

// speaks3 reports whether the client has chosen RESP3. Any goroutine may call it.
func (s *session) speaks3() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.resp3
}
