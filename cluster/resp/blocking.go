package resp

import (
	"math"
	"net"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cluster/command"
)

const (
	// blockGrace is the time before a blocking command's connection counts as blocked. Most
	// commands find an element sooner.
	blockGrace = 2 * time.Millisecond
	// repeatUnblock is the interval at which an unblock is repeated. The wait may have begun on
	// another leader after the first one.
	repeatUnblock = time.Second

	unblockReason = "ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR"
)

// timeoutAt returns the index of a blocking command's timeout, and its unit. Commands on streams have an
// option for it. Others have it before the number of keys, or else as the last argument.
func timeoutAt(spec *command.Spec, args [][]byte) (at int, unit time.Duration) {
	switch {
	case spec.Group == "stream":
		return command.BlockAt(args), time.Millisecond
	case spec.NumKeys > 0:
		return spec.NumKeys - 1, time.Second
	}
	return len(args) - 1, time.Second
}

// blockTime returns a blocking command's timeout. 0 means that it waits for ever, or that the
// timeout is invalid; then the command fails immediately.
func blockTime(spec *command.Spec, args [][]byte) time.Duration {
	at, unit := timeoutAt(spec, args)
	ms := command.Timeout(args[at], unit)
	if ms > math.MaxInt64/2/int64(time.Millisecond) { // over a century
		return 0
	}
	return time.Duration(ms) * time.Millisecond
}

// wait is the state of a running blocking command. The connection's goroutine owns it. Others may
// only call unblock and excluded, and read awaited.
type wait struct {
	c       *conn
	k       *call
	here    bool // the wait began at this node's replica
	began   time.Time
	attempt time.Time // when the last attempt began
	total   time.Duration
	told    chan command.UnblockHow
	how     command.UnblockHow // how the wait is to end; 0 if it isn't to end yet
	cut     bool               // no leader has answered
	client  *backlog           // nil until the connection counts as blocked
	since   int64              // tick at which the connection began to count as blocked
	ended   atomic.Bool        // unblock was called
	awaited command.Queued     // a copy of an ACL user's command, which never changes
	open    string             // the namespace in the keys' prefix, if it had no password; it never changes
}

// beforeWait answers the earlier commands. It returns false if the connection ends, so that
// nothing may wait.
func (c *conn) beforeWait() bool {
	c.round.finish()
	c.flush()
	c.meter.account()
	c.closing = c.closing || c.out.broken != nil || c.srv.stopping.Load()
	return !c.closing
}

// block runs a blocking command in a round of its own. Earlier commands are answered first; later
// ones stay in the query buffer.
func (c *conn) block(t *target, spec *command.Spec, args [][]byte) {
	if !c.beforeWait() {
		return
	}
	c.meter.restart()
	// Use a new call, never one from the pool. A late Unblock for this wait could otherwise hit the
	// pooled call's next command.
	k := new(call)
	k.Reply.RESP3, k.Reply.Account = c.session.mu.resp3, &c.out.account
	k.Spec, k.Args, k.prefixed = spec, args, t.prefixed
	k.ns, k.partition = t.ns, t.partition
	w := &wait{c: c, k: k, began: c.srv.now(), total: blockTime(spec, args), told: make(chan command.UnblockHow, 1)}
	w.remember(spec, args)
	if t.prefixed && t.ns.Password == "" {
		w.open = t.ns.Name
	}
	for again := t.ns.standIn == nil || w.leaveUnused(t); again; again = w.followGrowth(t) {
		w.run(t)
	}
	w.end()
	if w.how == command.UnblockError && string(k.Reply.Buf) == unblocked {
		k.Reply.Buf = k.Reply.Buf[:0]
		k.Reply.Error(w.unblockedError())
	}
	c.replies.enqueue(k)
	c.meter.waited(w, spec, args)
	c.round.finish()
}

// run waits at the partitions of t. A command takes its item while it waits only as long as this node leads.
func (w *wait) run(t *target) {
	c := w.c
	if t.spread != spreadMany && !w.leadsElsewhere() {
		w.here = true
		c.round.send(w.k)
		c.lanes.runBlocking(w)
		if w.here = false; w.k.Outcome != command.Elsewhere {
			return
		}
		c.lanes.reset()
	}
	if !(&spreadWait{wait: w, t: *t}).run() {
		c.round.send(w.k)
		c.lanes.runBlocking(w)
	}
}

// moved reports whether the wait began at this node's replica, and has to go on at another node. Forwarded as it is, it
// could take an item hours later, and a recall would have to read the log of all that time.
func (w *wait) moved() bool { return w.here && w.leadsElsewhere() }

// leadsElsewhere reports whether the command is forwarded because another node leads its partition.
func (w *wait) leadsElsewhere() bool {
	exec := w.c.srv.backend.Executor(w.k.ns, w.k.partition)
	return w.c.session.kind != ClusterPort && w.k.ns.Forward && (exec == nil || !exec.Leading())
}

// prepareAttempt prepares another attempt with the remaining time as its timeout. The minimum is a
// millisecond, because 0 would mean for ever. Even if all of the time has passed, it is the new
// leader that has to report the timeout.
func (w *wait) prepareAttempt() {
	now := w.c.srv.now()
	if !w.attempt.IsZero() && w.total > 0 {
		w.k.args = append(w.k.args[:0], w.k.Args...)
		w.setTimeLeft(w.k.Spec, w.k.args, now)
		w.k.Args = w.k.args
	}
	w.attempt = now
}

// setTimeLeft replaces the timeout in a command's arguments by the time that is left of it.
func (w *wait) setTimeLeft(spec *command.Spec, args [][]byte, now time.Time) {
	left := max(w.total-now.Sub(w.began), time.Millisecond)
	at, unit := timeoutAt(spec, args)
	args[at] = strconv.AppendInt(nil, left.Milliseconds(), 10)
	if unit == time.Second {
		args[at] = strconv.AppendFloat(nil, left.Seconds(), 'f', 3, 64)
	}
}

// reachedLeader reports whether the last attempt reached a leader and waited there.
func (w *wait) reachedLeader(now time.Time) bool { return now.Sub(w.attempt) > w.c.srv.opt.RetryFor }

// gone reports whether the client has disconnected, or has to.
func (w *wait) gone() bool { return w.how == command.UnblockGone }

// over reports whether a wait that no leader has at the moment must end: the client is gone, or the
// server closes.
func (w *wait) over() bool {
	if !w.gone() && w.c.srv.stopping.Load() {
		w.how = command.UnblockGone
	}
	w.cut = w.gone()
	return w.cut
}

// served reports whether a client that counts as gone must still get the reply, because the command took effect
// or may have. The client still reads if the server closes, or if it has only closed its sending side.
func (w *wait) served() bool {
	return w.k != nil && w.k.Outcome != command.Elsewhere && !w.cut && string(w.k.Reply.Buf) != unblocked
}

// await waits until the command is answered in all its lanes. It ends the wait early on CLIENT UNBLOCK, and
// when the client disconnects or the server closes. one, if not nil, tells that one of several lanes is
// answered, so that the others needn't wait any longer.
func (w *wait) await(all []*lane, answered, one <-chan struct{}) {
	grace := time.NewTimer(blockGrace)
	defer grace.Stop()
	repeat := time.NewTimer(repeatUnblock)
	defer repeat.Stop()
	stop := w.c.srv.stop
	if w.how != 0 {
		unblockAll(all, w.how)
	}
	for {
		var gone <-chan struct{}
		if w.client != nil && !w.gone() {
			gone = w.client.gone
		}
		select {
		case <-answered:
			return
		case <-one:
			one = nil
			unblockAll(all, command.UnblockTimeout)
		case <-grace.C:
			w.begin()
		case how := <-w.told:
			w.tell(all, how)
		case <-gone:
			w.tell(all, command.UnblockGone)
		case <-stop:
			stop = nil
			w.tell(all, command.UnblockGone)
		case <-repeat.C:
			if w.how != 0 {
				unblockAll(all, w.how)
			}
			repeat.Reset(repeatUnblock)
		}
	}
}

func (w *wait) tell(all []*lane, how command.UnblockHow) {
	if !w.gone() {
		w.how = how
	}
	unblockAll(all, w.how)
}

func unblockAll(all []*lane, how command.UnblockHow) {
	for _, l := range all {
		l.unblock(how)
	}
}

// unblock asks the replica or node that runs the lane's last attempt to end its wait.
func (l *lane) unblock(how command.UnblockHow) {
	switch {
	case l.local:
		l.exec.Unblock(&l.calls[0].Request, how)
	case l.forwarded != nil:
		l.forwarded.unblock(how)
	}
}

// begin marks the connection as blocked and starts to watch the client.
func (w *wait) begin() {
	if w.client != nil {
		return
	}
	w.since = w.c.srv.tick.Load()
	w.client = &w.c.in.backlog
	w.client.watch()
	w.c.blocked.Store(w)
	w.c.rest()
	w.c.srv.stats.blocked.Add(1) // last: CLIENT UNBLOCK finds every client that INFO counts
}

// unblock ends a wait for CLIENT UNBLOCK. It returns false if that happened before. Any goroutine
// may call it.
func (w *wait) unblock(how command.UnblockHow) bool {
	if w.ended.Swap(true) {
		return false
	}
	w.told <- how // never blocks: told has room for one
	return true
}

// end undoes begin. If the client has disconnected, it also closes the connection.
func (w *wait) end() {
	c := w.c
	if w.client != nil {
		w.client.stop()
		c.resume()
		c.blocked.Store(nil)
		c.srv.stats.blocked.Add(-1)
	}
	if w.gone() {
		c.closing = true
		if c.out.broken == nil && !w.served() {
			c.out.broken = net.ErrClosed
		}
	}
}

// clientUnblock answers CLIENT UNBLOCK, which ends another connection's wait.
func clientUnblock(who *session, r *command.Reply, args [][]byte) {
	how := command.UnblockTimeout
	switch {
	case len(args) > 4:
		r.Error("ERR unknown subcommand or wrong number of arguments for '" + string(args[1]) + "'. Try CLIENT HELP.")
		return
	case len(args) == 4 && strings.EqualFold(string(args[3]), "error"):
		how = command.UnblockError
	case len(args) == 4 && !strings.EqualFold(string(args[3]), "timeout"):
		r.Error(unblockReason)
		return
	}
	id, ok := command.ParseInt(args[2])
	if !ok {
		r.Error(command.ErrNotInteger)
		return
	}
	n := int64(0)
	if other := who.reachable(uint64(id)); other != nil {
		if w := other.blocked.Load(); w != nil && w.unblock(how) {
			n = 1
		}
	}
	r.Int(n)
}

// connection returns the open connection with an id, or nil.
func (s *Server) connection(id uint64) *conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.conns[id]
}
