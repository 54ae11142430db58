package resp

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"sync"

	"github.com/zankv/zankv/cdc/base/secure"
)

// A tenant is a namespace with its databases, as the clients of one node use it. A connection belongs to the namespace
// that it is bound to, or else to the first one that its keys name. Until then it belongs to the tenant "".
type tenant struct {
	name     string
	conns    int // without the anonymous ones; tenants.mu guards it
	open     int // with them, likewise
	stats    specStats
	errors   errorStats
	refusals refusals
	sent     sentScripts
}

// tenants divides a node's connections among the namespaces. Its lock comes after the server's.
type tenants struct {
	srv *Server
	mu  struct {
		sync.Mutex
		byName    map[string]*tenant
		conns     int // without the anonymous ones
		anonymous anonymousConns
	}
}

// The last connections of a node are kept for the operator, and those before them for the namespaces that don't have
// the most. The shares are divisors of the node's limit.
const (
	operatorShare, mostForOperator = 50, 8
	othersShare                    = 20
)

const tooManyClients = "ERR max number of clients reached"

func (ts *tenants) of(name string) *tenant {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	return ts.ofLocked(name)
}

func (ts *tenants) ofLocked(name string) *tenant {
	if ts.mu.byName[name] == nil {
		ts.mu.byName[name] = &tenant{name: name}
	}
	return ts.mu.byName[name]
}

// enter makes a new connection one of a tenant's, unless that exceeds a limit. If the node is full, it closes an
// anonymous connection.
func (ts *tenants) enter(s *session, name string, anonymous bool) bool {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	t := ts.ofLocked(name)
	if !ts.fitsLocked(t, ts.mu.conns, s.from) {
		return false
	}
	// The others alone leave room, so a full node has an anonymous connection. One is enough even if the limit was
	// lowered, because that closes no connections.
	if int64(ts.mu.conns+ts.mu.anonymous.len()) >= ts.srv.settings.maxClients.Load() {
		ts.displaceLocked()
	}
	s.tenant = t
	t.open++
	if s.anonymous.Store(anonymous); anonymous {
		ts.mu.anonymous.add(s)
	} else {
		t.conns++
		ts.mu.conns++
	}
	return true
}

func (ts *tenants) displaceLocked() {
	victim := ts.mu.anonymous.victim(ts.srv.now())
	if victim == nil { // CONFIG SET has lowered the limit just now
		return
	}
	ts.mu.anonymous.remove(victim)
	victim.tenant.refusals.add(noLogin)
	victim.abandoned.Store(true)
	secure.Raw(victim.socket).Close() // below TLS, whose last alert may wait for the client
}

// admit counts an open connection as one of a tenant's, unless that exceeds a limit. So far it is anonymous, or
// belongs to another tenant.
func (ts *tenants) admit(s *session, name string) bool {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	t, others, anonymous := ts.ofLocked(name), ts.mu.conns, s.anonymous.Load()
	if !anonymous {
		others--
	} else if s.abandoned.Load() { // it was displaced during its login, and another connection has its place
		return false
	}
	if exempt := s.hasToken || name == "" && !anonymous; !exempt && !ts.fitsLocked(t, others, s.from) {
		return false
	}
	ts.leaveLocked(s)
	s.anonymous.Store(false)
	s.tenant, s.settled = t, s.hasToken
	t.open++
	t.conns++
	ts.mu.conns++
	return true
}

// demote makes another goroutine's connection anonymous. If its client has logged in just now, its next command
// admits it again.
func (ts *tenants) demote(s *session) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	if !s.settled && !s.anonymous.Swap(true) {
		s.tenant.conns--
		ts.mu.conns--
		ts.mu.anonymous.add(s)
	}
}

// fitsLocked reports whether the limits allow a tenant one more connection, and counts the refusal if they don't.
func (ts *tenants) fitsLocked(t *tenant, others int, from string) bool {
	limit := ts.exceededLocked(t, others, from)
	if limit != "" {
		t.refusals.add(limit)
		ts.srv.stats.rejected.Add(1)
	}
	return limit == ""
}

// exceededLocked returns the limit that one more connection of a tenant would exceed, or "". The node has so many
// others.
func (ts *tenants) exceededLocked(t *tenant, others int, from string) Limit {
	most, own := int(ts.srv.settings.maxClients.Load()), ts.limitOf(t)
	free := most - others
	switch {
	case own > 0 && t.conns >= own:
		return namespaceClients
	case free <= 0, t.name != "" && free <= min(most/operatorShare, mostForOperator):
		return nodeClients
	case own > 0 || free > most/othersShare || !ts.hasMostLocked(t) || !ts.hasNeighbour(t):
		return ""
	}
	if address, _ := netip.ParseAddrPort(from); t.name == "" && address.Addr().IsLoopback() {
		return "" // the operator's last way in
	}
	return nodeClients
}

func (ts *tenants) limitOf(t *tenant) int {
	if ns, ok := ts.srv.backend.Namespace(t.name); ok {
		return ns.MaxClients
	}
	return 0
}

func (ts *tenants) hasMostLocked(t *tenant) bool {
	for _, other := range ts.mu.byName {
		if other.conns > t.conns {
			return false
		}
	}
	return true
}

func (ts *tenants) hasNeighbour(t *tenant) bool {
	for ns := range ts.srv.backend.Namespaces() {
		if ns.home() != t.name {
			return true
		}
	}
	return false
}

func (ts *tenants) leave(s *session) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	ts.leaveLocked(s)
	s.settled = true
}

func (ts *tenants) leaveLocked(s *session) {
	if s.tenant.open--; s.anonymous.Load() {
		ts.mu.anonymous.remove(s)
	} else {
		s.tenant.conns--
		ts.mu.conns--
	}
}

// all returns the tenants in any order.
func (ts *tenants) all() []*tenant {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	return slices.Collect(maps.Values(ts.mu.byName))
}

// noteRefusal counts a refusal of another goroutine's connection.
func (ts *tenants) noteRefusal(s *session, l Limit) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	s.tenant.refusals.add(l)
}

// join counts an anonymous connection as one of a namespace's, or moves a connection of the shared port there. If
// the namespace has no room, the connection has to end.
func (s *session) join(home string) {
	if s.tenant != nil && !s.surplus && (s.tenant.name != home || s.anonymous.Load()) {
		s.surplus = !s.srv.tenants.admit(s, home)
	}
}

// Tenant describes the clients of a namespace and its databases. CONFIG RESETSTAT doesn't reset its counters.
type Tenant struct {
	// Name is "" for the connections of the shared port that have named no namespace.
	Name string
	// Clients leaves out connections that have yet to log in. MaxClients is the namespace's own limit, or 0.
	Clients, MaxClients int
	Commands, Errors    uint64
	Latency             Latency
	Refusals            map[Limit]Refusal
}

// Tenants returns the namespaces that clients have used, by name, and the node's limit of connections. It forgets
// namespaces that are gone.
func (s *Server) Tenants() (all []Tenant, maxClients int) {
	ts := &s.tenants
	ts.mu.Lock()
	defer ts.mu.Unlock()
	for name, t := range ts.mu.byName {
		if _, exists := s.backend.Namespace(name); !exists && name != "" && t.open == 0 {
			delete(ts.mu.byName, name)
			continue
		}
		all = append(all, Tenant{
			Name: name, Clients: t.conns, MaxClients: ts.limitOf(t), Commands: t.stats.calls.Load(),
			Errors: t.stats.failed.Load(), Latency: t.stats.latency(), Refusals: t.refusals.all(),
		})
	}
	slices.SortFunc(all, func(a, b Tenant) int { return cmp.Compare(a.Name, b.Name) })
	return all, int(s.settings.maxClients.Load())
}
