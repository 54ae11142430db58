package resp

import (
	"bytes"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cluster/command"
)

// Holds keeps commands waiting while a namespace changes over to more partitions. A lane never finds another
// partition, so no round may be under way at that moment. Blocked commands and open transactions outlast the hold,
// and are routed again. Any goroutine may call its methods.
type Holds struct {
	srv *Server
	// changes counts the holds and releases. A round ends at its next command after one.
	changes atomic.Uint64
	mu      struct {
		sync.Mutex
		byHome map[string]hold // by namespace, without databases
	}
}

type hold struct {
	until chan struct{} // closed at the release
	stamp uint64        // the rounds from this one on know of the hold
	tick  int64         // when it began
}

// stamp returns the value of conn.working for a round that begins. It is never 0.
func (h *Holds) stamp() uint64 { return h.changes.Load() + 1 }

// Holds returns the server's holds.
func (s *Server) Holds() *Holds { return &s.holds }

// Hold makes new commands on a namespace and its databases wait until Release.
func (h *Holds) Hold(home string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.mu.byHome == nil {
		h.mu.byHome = map[string]hold{}
	}
	if h.mu.byHome[home].until == nil {
		h.srv.setHook(hookGrowth, true) // first, so that a round with the new stamp finds it
		h.changes.Add(1)
		h.mu.byHome[home] = hold{make(chan struct{}), h.stamp(), h.srv.tick.Load()}
	}
}

// Release ends a hold, if there is one.
func (h *Holds) Release(home string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if until := h.mu.byHome[home].until; until != nil {
		for _, at := range h.srv.tracked.partitions() { // their keys may have gone to other partitions
			if isOfFamily(at.namespace, home) {
				h.srv.tracked.dropAll(at)
			}
		}
		h.changes.Add(1)
		close(until)
		delete(h.mu.byHome, home)
		h.srv.setHook(hookGrowth, len(h.mu.byHome) > 0)
	}
}

// Held reports whether commands on a namespace wait.
func (h *Holds) Held(name string) bool { return h.on(name) != nil }

// isOfFamily reports whether a name is that of a namespace or of one of its databases.
func isOfFamily(name, home string) bool {
	for number := 0; number < database.Count && strings.HasPrefix(name, home); number++ {
		if name == database.Name(home, number) {
			return true
		}
	}
	return false
}

// on returns a channel that is closed when a namespace isn't held any more, or nil if it isn't held.
func (h *Holds) on(name string) <-chan struct{} {
	h.mu.Lock()
	defer h.mu.Unlock()
	for home, held := range h.mu.byHome {
		if isOfFamily(name, home) {
			return held.until
		}
	}
	return nil
}

// unheld are the commands that need no partition, and that load balancers and libraries use to judge a connection.
var unheld = []string{
	"ping", "info", "role", "auth", "hello", "quit", "publish", "subscribe", "unsubscribe", "psubscribe", "punsubscribe",
}

// holdOf returns the end of the hold that concerns a command, or nil.
func (c *conn) holdOf(spec *command.Spec, args [][]byte) <-chan struct{} {
	if !pausable(spec) || slices.Contains(unheld, spec.Name) {
		return nil
	}
	if home := c.session.mu.home; home != "" {
		return c.srv.holds.on(home)
	}
	names := map[string]bool{}
	candidates := args[1:]                               // any of them may be a key with its namespace
	if keys := c.router.keysOf(spec, args); keys.n > 0 { // all keys have the same one
		candidates = args[keys.pos(0):][:1]
	}
	for _, arg := range candidates {
		if name, _, ok := bytes.Cut(arg[:min(len(arg), maxTable+1)], []byte{':'}); ok {
			names[string(name)] = true
		}
	}
	for i := 0; i < len(c.tx.items) && spec == command.Exec; i++ {
		if ns := c.tx.items[i].ns; ns != nil {
			names[ns.Name] = true
		}
	}
	for name := range maps.Keys(names) {
		if until := c.srv.holds.on(name); until != nil {
			return until
		}
	}
	return nil
}

// awaitHold answers the earlier commands, and waits until a command may begin.
func (c *conn) awaitHold(spec *command.Spec, args [][]byte) {
	for until := c.holdOf(spec, args); until != nil && !c.closing; until = c.holdOf(spec, args) {
		c.round.finish()
		c.working.Store(0)
		c.flush()
		c.meter.account()
		c.rest()
		select {
		case <-until:
		case <-c.srv.stop:
			c.closing = true
		}
		c.resume()
		c.working.Store(c.srv.holds.stamp())
		c.meter.restart()
		c.refresh()
	}
}

// grown returns the namespace that has replaced ns by a growth, or nil.
func (s *Server) grown(ns *Namespace) *Namespace {
	if now, ok := s.backend.Namespace(ns.Name); ok && now.Grown && now.Partitions > ns.Partitions {
		return now
	}
	return nil
}

// locateIn returns the target of keys that were located before a growth, and have lost their prefix.
func (rt *router) locateIn(ns *Namespace, spec *command.Spec, args [][]byte) target {
	keys := rt.keysOf(spec, args)
	t := target{ns: ns, partition: ns.partition(args[keys.pos(0)])}
	t.spread = rt.spreadOf(ns, t.partition, args, &keys)
	return t
}

// followGrowth reports whether a blocking command has to run again, because a growth has taken its partition away. It
// waits until the hold is over, and updates t.
func (w *wait) followGrowth(t *target) bool {
	c, k := w.c, w.k
	unreached := func(text string) bool { return bytes.HasPrefix(k.Reply.Buf, []byte("-"+text)) }
	if w.how != 0 || !unreached(clusterChanged) && !unreached(clusterDown) {
		return false
	}
	until := c.srv.holds.on(t.ns.Name)
	if until == nil && c.srv.grown(t.ns) == nil {
		return false
	}
	if w.begin(); until != nil {
		w.await(nil, until, nil)
	}
	c.lanes.reset()
	c.refresh()
	k.Reply.Buf = k.Reply.Buf[:0]
	if ns := c.srv.grown(t.ns); ns != nil {
		*t = c.router.locateIn(ns, k.Spec, k.Args)
		t.prefixed, k.ns, k.partition = k.prefixed, ns, t.partition
	}
	if t.spread == spreadMany && (t.ns.RefuseCrossSlot || !mayBlockSpread(k.Spec)) {
		k.Reply.Error(crossSlot)
		return false
	}
	return true
}

// followGrowth routes the commands again that were queued before a growth. watching is false if a key was watched
// before it: the new partition can't tell whether that has changed.
func (tx *transaction) followGrowth() (watching bool, problem string) {
	srv := tx.session.srv
	if slices.ContainsFunc(tx.watches.keys, func(w watchedKey) bool { return srv.grown(w.ns) != nil }) {
		return false, ""
	}
	for i := range tx.items {
		it := &tx.items[i]
		if it.ns == nil || !it.unused && it.ns == tx.session.ns {
			continue
		}
		ns := srv.grown(it.ns)
		if ns == nil && tx.standsIn(it.ns) && tx.session.ns != nil && tx.session.ns.Partitions > it.ns.Partitions {
			ns = tx.session.ns
		}
		if ns == nil {
			continue
		}
		if it.ns = ns; it.partition == anywhere {
			continue
		}
		t := target{spread: spreadMany}
		if it.Spec.Scope == command.ScopeKeys {
			t = tx.router.locateIn(ns, it.Spec, it.Args)
		}
		if it.partition = t.partition; t.spread != spreadOne {
			if !tx.maySpread(ns) || it.Spec.Scope == command.ScopeKeys && !mayScatter(it.Spec, it.Args) {
				return true, crossSlot
			}
			it.partition = several
		}
	}
	return true, ""
}
