package resp

import (
	"errors"
	"net"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cluster/command"
)

// conn is one client connection. Its parts share the goroutine of serve, which owns every field
// that is neither atomic nor under a lock.
type conn struct {
	srv         *Server
	nc          net.Conn
	session     session
	presence    presence
	in          input
	ahead       lookahead
	out         output
	spare       spare
	meter       meter
	router      router
	replies     replies
	lanes       lanes
	round       round
	tx          transaction
	subs        subscriptions
	pushes      *pushes                // nil until the client gets anything but replies
	reach       atomic.Pointer[pushes] // pushes, for other goroutines
	gone        atomic.Bool            // the connection is closed
	monitor     atomic.Bool            // MONITOR
	tracking    tracking
	described   *Replica      // REPLCONF
	copying     atomic.Bool   // PSYNC
	closing     bool          // the connection ends after this round
	until       time.Time     // when the client of a closing server must have sent its command
	working     atomic.Uint64 // Holds.stamp of the round that is under way, or 0
	spanned     spanned
	killed      atomic.Bool          // CLIENT KILL
	dismissed   atomic.Bool          // see Server.Dismiss
	blocked     atomic.Pointer[wait] // the wait for which the connection counts as blocked, or nil
	userChanges uint64               // Server.userChanges as of session.rights
	hung        hungRound            // Server.sweep owns it
}

func newConn(s *Server, nc net.Conn, kind PortKind, namespace string) *conn {
	c := &conn{srv: s, nc: nc}
	c.session.init(s, kind, namespace)
	c.session.from = nc.RemoteAddr().String()
	c.session.socket = nc
	c.in.init(s, nc, &c.session, &c.meter)
	c.out.init(s, nc, &c.in, &c.meter)
	c.meter.srv, c.meter.session, c.meter.client = s, &c.session, nc
	c.router.session = &c.session
	c.presence.srv, c.presence.nc, c.presence.opened = s, nc, s.uptime(s.now())
	c.replies.session, c.replies.out = &c.session, &c.out
	c.lanes.init(s, kind == ClusterPort, &pipelineEnd{client: &c.presence, out: &c.out})
	c.round = round{srv: s, session: &c.session, out: &c.out, meter: &c.meter, replies: &c.replies, lanes: &c.lanes, maxReads: firstDeferred}
	c.tx.session, c.tx.router, c.tx.round = &c.session, &c.router, &c.round
	c.tx.queued.Store(notOpen)
	c.subs.c, c.session.loginFailed = c, c.logFailedLogin
	return c
}

// run serves the client until it is idle, and then leaves a new goroutine to wait for it. This one's stack has
// grown, and Go would take several garbage collections to shrink it.
func (c *conn) run() {
	if idle := c.serve(); !idle {
		c.release()
		return
	}
	c.spare.free(c)
	c.in.filled = false
	c.srv.group.Go(c.run)
}

// serve reads, runs and answers commands until the client is idle, disconnects or breaks the protocol, or the
// server closes.
func (c *conn) serve() (idle bool) {
	defer closeAfterPanic(c)
	for !c.killed.Load() && !c.dismissed.Load() && (!c.srv.stopping.Load() || c.mayFinish()) {
		switch received := c.read(); {
		case received && !c.answer():
			return false
		case c.in.woken:
			return true
		case !received && !c.srv.stopping.Load():
			return false
		}
	}
	return false
}

// answer runs the commands in the query buffer, and prepares the next read. It returns false if the connection
// has to end.
func (c *conn) answer() bool {
	c.presence.check(c.srv.now(), longRound)
	for more := true; more; {
		var err error
		c.working.Store(c.srv.holds.stamp())
		more, err = c.parse()
		c.round.finish()
		c.round.spreadUnstored()
		c.working.Store(0)
		if err != nil {
			c.protocolError(err)
		}
		c.deliverPushes()
		c.flush()
		c.meter.account()
		if err != nil || c.closing || c.out.broken != nil || c.presence.Left() {
			return false
		}
	}
	c.maybeBeginChecksums()
	c.dismissMisled()
	c.out.shrink()
	if err := c.in.makeRoom(); err != nil {
		c.protocolError(err)
		c.out.flush()
		return false
	}
	c.spare.keep(c)
	return true
}

// read waits for the client. Meanwhile others may write to it.
func (c *conn) read() bool {
	c.rest()
	more := c.in.read()
	if more && !c.session.identified {
		c.session.identify()
	}
	if c.in.woken { // pushes keep their turn
		return false
	}
	c.resume()
	c.deliverPushes() // they came before the commands
	return more
}

// parse parses and starts the commands in the buffer. Those that have to wait are left to the end
// of the round. more is true if the buffer may hold further commands, which belong to the next
// round.
func (c *conn) parse() (more bool, err error) {
	c.meter.restart()
	c.in.argv = c.in.argv[:0]
	c.ahead.restart()
	c.refresh()
	for n := 0; !c.closing && !c.presence.Left(); n++ {
		if n == roundLimit || c.round.full() || c.working.Load() != c.srv.holds.stamp() {
			return true, nil
		}
		args, whole, err := c.in.next(c.session.strict)
		if err != nil || !whole {
			return false, err
		}
		if len(args) > 0 {
			c.round.progress.beginCommand(args, &c.replies)
			c.command(args)
			c.round.progress.args = nil
		}
	}
	return false, nil
}

func (c *conn) protocolError(err error) {
	c.srv.stats.protocolErrors.Add(1)
	c.replies.mode = replyOn
	r := command.Reply{Buf: c.out.buf}
	text := "ERR Protocol error: " + err.Error()
	if errors.Is(err, errBuffersAreFull) {
		text = "ERR " + err.Error()
		c.srv.noteDropped(c.nc, err)
	}
	r.Error(text)
	c.out.buf = r.Buf
}

// release closes the connection and frees everything it held.
func (c *conn) release() {
	c.meter.account()
	if c.presence.Left() && c.out.broken != errPanicked { // after a panic, the parser may be in any state
		c.dropRest()
	} else if (c.srv.stopping.Load() || c.dismissed.Load()) && c.out.broken == nil {
		c.closeGracefully()
	}
	c.nc.Close()
	c.gone.Store(true)
	c.subs.clear()
	c.endTracking()
	endMonitor(c)
	if c.pushes != nil {
		c.pushes.end()
	}
	c.tx.end()
	c.out.account.Clear()
	c.in.backlog.discard()
	c.spare.set(&c.srv.budget, spare{})
	c.srv.budget.reserve(-c.in.mem.Load() - c.round.borrowed)
	c.srv.forget(c)
}
