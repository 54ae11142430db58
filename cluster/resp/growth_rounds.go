package resp

import (
	"fmt"
	"maps"
	"slices"
)

// Rounds looks at the rounds that are under way in a namespace and its databases.
//
// A round that waits for its client to read has no request at a partition, so a growth needn't wait for it. Its next
// command begins another round, which finds the new partitions. A command that it has routed already gets the error
// of a missing leader, and doesn't run.
type Rounds struct {
	srv  *Server
	home string
}

// Rounds returns those of a namespace.
func (s *Server) Rounds(home string) Rounds { return Rounds{s, home} }

// graceTicks is how long a hold waits for any earlier round that may concern it. That spares clients who are reading
// their replies, and on the shared port a round may be about to name the namespace for the first time.
const graceTicks = 2

// concern reports whether a connection has a round under way that may use the namespace, and whether the connection
// has used it.
func (r Rounds) concern(c *conn) (may, has bool) {
	if c.working.Load() == 0 || c.blocked.Load() != nil || c.copying.Load() {
		return false, false
	}
	s := &c.session.mu
	s.Lock()
	defer s.Unlock()
	ours := func(name string) bool { return isOfFamily(name, r.home) }
	has = ours(s.home) || slices.ContainsFunc(s.named, ours)
	return has || s.home == "", has
}

func (r Rounds) running(c *conn) bool {
	_, has := r.concern(c)
	return has && c.out.writing.Load() == 0
}

func slowRound(c *conn) error {
	return fmt.Errorf("a command of client %s takes too long: see CLIENT LIST and SLOWLOG GET", c.session.from)
}

// Quiet returns nil if no round from before the namespace's hold has requests at its partitions.
func (r Rounds) Quiet() error {
	held := r.hold()
	patient := r.srv.tick.Load()-held.tick < graceTicks
	for _, c := range r.srv.connections() {
		if may, _ := r.concern(c); may && c.working.Load() < held.stamp && (patient || r.running(c)) {
			return slowRound(c)
		}
	}
	return nil
}

// Rehearse returns a function that is Quiet for the present rounds, without a hold. It is for one goroutine.
func (r Rounds) Rehearse() (over func() error) {
	commands := map[*conn]uint64{}
	for _, c := range r.srv.connections() {
		commands[c] = c.meter.commands.Load()
	}
	return func() error {
		maps.DeleteFunc(commands, func(c *conn, n uint64) bool { return c.meter.commands.Load() != n || !r.running(c) })
		for c := range commands {
			return slowRound(c)
		}
		return nil
	}
}

// CutOffReads disconnects the clients that are amid a reply in parts. Call it during the hold, after the commit. Such
// a reply can't be finished, and all other clients wait until its replica has closed.
func (r Rounds) CutOffReads() {
	held := r.hold()
	for _, c := range r.srv.connections() {
		if _, has := r.concern(c); has && c.working.Load() < held.stamp && c.out.reading.Load() > 0 {
			c.nc.SetDeadline(longAgo)
		}
	}
}

func (r Rounds) hold() hold {
	h := &r.srv.holds
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.mu.byHome[r.home]
}
