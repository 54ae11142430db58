package resp

import (
	"container/list"
	"net"
	"time"
)

// A connection is anonymous while it needs a login and has given none. It takes one of the node's connections, but
// only until a new connection needs that, and it counts against no other limit. No timeout closes it, because
// pools may connect hours before they log in.

// needsLoginOn reports whether a new connection is anonymous. Its certificate is unknown so far, so its first command
// may show that it needs no login.
func (s *session) needsLoginOn(namespace string) bool {
	if namespace == "" {
		return s.srv.anyPassword() || !s.isOperator()
	}
	if ns, ok := s.srv.backend.Namespace(namespace); ok && ns.Password != "" {
		return true
	}
	return s.srv.opt.Guard != nil && s.srv.opt.Guard.Refusal(s.caller()) != ""
}

// maybeAdmit lets an anonymous connection count against the limits, if it has logged in or needn't. On the shared
// port, a client that has named no namespace stays anonymous unless it is the operator.
func (s *session) maybeAdmit() {
	if s.anonymous.Load() && (s.hasToken || !s.strict && (s.mu.home != "" || s.isOperator())) {
		s.join(s.mu.home)
	}
}

// anonymousConns holds the anonymous connections by their client's IP address, each address's oldest first.
type anonymousConns struct {
	byHost map[string]*list.List // of *session; never empty
	places map[*session]*list.Element
}

func hostOf(address string) string {
	host, _, _ := net.SplitHostPort(address) // addresses that aren't TCP share ""
	return host
}

func (a *anonymousConns) len() int { return len(a.places) }

func (a *anonymousConns) add(s *session) {
	if a.places == nil {
		a.byHost, a.places = make(map[string]*list.List), make(map[*session]*list.Element)
	}
	host := hostOf(s.from)
	if a.byHost[host] == nil {
		a.byHost[host] = list.New()
	}
	a.places[s] = a.byHost[host].PushBack(s)
}

// remove does nothing for a connection that was displaced.
func (a *anonymousConns) remove(s *session) {
	place := a.places[s]
	if place == nil {
		return
	}
	delete(a.places, s)
	host := hostOf(s.from)
	if a.byHost[host].Remove(place); a.byHost[host].Len() == 0 {
		delete(a.byHost, host)
	}
}

// loginTime is enough for a client that logs in at once. Beyond it, age says nothing about a connection.
const loginTime = time.Second

// victim returns the connection that makes room for a new one, or nil if there is none. It is the oldest of the
// address with the highest product of connections and age. By age alone, one flooding address would displace a pool
// that has connected early. By number alone, many addresses with one connection each would displace a pool that is
// about to log in.
func (a *anonymousConns) victim(now time.Time) (chosen *session) {
	var highest time.Duration
	for _, conns := range a.byHost {
		oldest := conns.Front().Value.(*session)
		weight := time.Duration(conns.Len()) * min(now.Sub(oldest.born)+1, loginTime)
		if chosen == nil || weight > highest || weight == highest && oldest.born.Before(chosen.born) {
			chosen, highest = oldest, weight
		}
	}
	return chosen
}
