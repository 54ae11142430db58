package resp

import (
	"net"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// A client that times out closes its connection, repeats its command elsewhere, and writes on. So a write that was held
// must not start once its client has left. But a client may also send a write and close at once, or shut down its
// sending side and read on. Only the length of the hold tells these apart.
const (
	// longWait is a long hold of a write that waits for a leader, or for the end of a pause. A handover takes less.
	longWait = 200 * time.Millisecond
	// longRound is a long hold for any other reason. A busy machine takes less.
	longRound = time.Second
)

// presence knows whether a connection's client has left. It is the command.Sender of the client's requests. Any
// goroutine may call its methods.
type presence struct {
	srv    *Server
	nc     net.Conn
	opened time.Duration // by Server.uptime
	since  atomic.Int64  // the uptime at which the running lanes began; 0 if there are none
	left   atomic.Bool
}

// Left implements command.Sender.
func (p *presence) Left() bool { return p.left.Load() }

// look asks the kernel whether the client has closed the connection, and has sent nothing for so long.
func (p *presence) look(silent time.Duration) (left bool) {
	if p.Left() {
		return true
	}
	if closed, since := peerClosed(p.nc); closed && since >= silent {
		p.left.Store(true)
	}
	return p.Left()
}

// check calls look if the running lanes have been held for so long, or if commands may have waited in the socket. So
// the usual path needs no system call.
func (p *presence) check(now time.Time, long time.Duration) (left bool) {
	back := p.srv.absence.justBack(now)
	switch since := time.Duration(p.since.Load()); {
	case since != 0 && p.srv.uptime(now)-since >= long:
		return p.look(0)
	case back:
		return p.look(longWait) // a command that has only just come wasn't held
	}
	return p.Left()
}

// stale reports whether the node has been absent since the connection was opened.
func (p *presence) stale() bool { return int64(p.opened) < p.srv.absence.staleBefore.Load() }

// peerClosed reports whether the other end has closed a connection or its sending side, even behind unread bytes.
// silent is the time since its last bytes arrived.
func peerClosed(nc net.Conn) (closed bool, silent time.Duration) {
	switch c := nc.(type) {
	case interface{ NetConn() net.Conn }:
		return peerClosed(c.NetConn())
	case interface{ PeerClosed() (bool, time.Duration) }:
		return c.PeerClosed()
	case syscall.Conn:
		if raw, err := c.SyscallConn(); err == nil {
			_ = raw.Control(func(fd uintptr) { // it fails only if this end is closed
				if info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
					closed = info.State != unix.BPF_TCP_ESTABLISHED // BPF has the kernel's numbers
					silent = time.Duration(info.Last_data_recv) * time.Millisecond
				}
			})
		}
	}
	return closed, silent
}

// sweepPresence checks the client of slow lanes, and reports whether it has left since the last check. It also ends a
// stale connection, unless its client only listens. Server.sweep calls it.
func (c *conn) sweepPresence(now time.Time) (left bool) {
	p, blocked := &c.presence, c.blocked.Load() != nil
	was := p.Left()
	switch {
	case c.copying.Load():
	case p.stale() && !c.srv.absence.cutOff.Load() && !c.listens():
		// Most pools replace a connection silently if it was closed while it was idle.
		p.left.Store(true)
		if c.dismiss(); blocked {
			c.nc.Close()
		}
	case p.since.Load() != 0 && !blocked:
		p.check(now, longRound)
	}
	return p.Left() && !was
}

// dropRest counts the commands that a client has sent behind the last one that ran.
func (c *conn) dropRest() {
	c.nc.SetReadDeadline(c.srv.now().Add(lastWord))
	for {
		args, whole, err := c.in.next(c.session.strict)
		c.in.argv = c.in.argv[:0]
		if len(args) > 0 {
			c.srv.stats.abandoned.Add(1)
		}
		if err != nil || !whole && (c.in.makeRoom() != nil || !c.in.read()) {
			return
		}
	}
}
