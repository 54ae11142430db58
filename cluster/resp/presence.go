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

// look asks the kernel whether the client has left. Call it only after a long hold.
func (p *presence) look() (left bool) {
	if !p.Left() && peerClosed(p.nc) {
		p.left.Store(true)
	}
	return p.Left()
}

// check is look if the running lanes have been held for so long, or if commands may have waited in the socket through
// a standstill. So the usual path needs no system call.
func (p *presence) check(now time.Time, long time.Duration) (left bool) {
	since := time.Duration(p.since.Load())
	if p.srv.absence.justBack(now) || since != 0 && p.srv.uptime(now)-since >= long {
		return p.look()
	}
	return p.Left()
}

// stale reports whether the node has been absent since the connection was opened.
func (p *presence) stale() bool { return int64(p.opened) < p.srv.absence.staleBefore.Load() }

// peerClosed reports whether the other end has closed a connection or its sending side, even behind unread bytes.
func peerClosed(nc net.Conn) (closed bool) {
	switch c := nc.(type) {
	case interface{ NetConn() net.Conn }:
		return peerClosed(c.NetConn())
	case interface{ PeerClosed() bool }:
		return c.PeerClosed()
	case syscall.Conn:
		raw, err := c.SyscallConn()
		if err == nil {
			err = raw.Control(func(fd uintptr) { closed = hungUp(int32(fd)) })
		}
		return closed || err != nil // this end is closed
	}
	return false
}

func hungUp(fd int32) bool {
	for {
		n, err := unix.Poll([]unix.PollFd{{Fd: fd, Events: unix.POLLRDHUP}}, 0)
		if err != unix.EINTR {
			return n > 0
		}
	}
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
