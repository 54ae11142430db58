package memnet

import (
	"bytes"
	"context"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"
)

// bufferBytes is how much a connection holds in each direction before Write blocks.
const bufferBytes = 256 << 10

// signal wakes goroutines that wait for a change. Its owner's lock guards it.
type signal struct{ waiting chan struct{} }

// next returns a channel that the next notify closes.
func (s *signal) next() <-chan struct{} {
	if s.waiting == nil {
		s.waiting = make(chan struct{})
	}
	return s.waiting
}

func (s *signal) notify() {
	if s.waiting != nil {
		close(s.waiting)
		s.waiting = nil
	}
}

// pipe is one direction of a connection. Its lock comes before the network's.
type pipe struct {
	sync.Mutex
	unread                      bytes.Buffer
	underWay                    []packet // the end of unread, oldest first
	writerClosed, readerClosed  bool
	refusesFrom                 time.Time // when the reader's close reaches the writer
	wrote                       time.Time // when the last bytes were written
	broken                      bool
	writing                     bool // a Write waits for room; others must not get between its bytes
	readDeadline, writeDeadline time.Time
	changed                     signal
}

// packet is a write that takes time. One without bytes stands for the writer's close.
type packet struct {
	bytes   int
	arrives time.Time
}

func (p *pipe) sendLocked(b []byte, delay time.Duration) {
	if p.unread.Write(b); len(b) > 0 {
		p.wrote = time.Now()
	}
	if delay > 0 || len(p.underWay) > 0 {
		p.underWay = append(p.underWay, packet{len(b), time.Now().Add(delay)})
	}
}

// arrivedLocked returns the number of bytes that can be read, and when the next packet arrives, if there is one.
func (p *pipe) arrivedLocked() (n int, next time.Time) {
	for len(p.underWay) > 0 && passed(p.underWay[0].arrives) {
		p.underWay = p.underWay[1:]
	}
	n = p.unread.Len()
	for _, later := range p.underWay {
		n, next = n-later.bytes, p.underWay[0].arrives
	}
	return n, next
}

func (p *pipe) change(do func()) {
	p.Lock()
	defer p.Unlock()
	do()
	p.changed.notify()
}

// waitLocked releases the lock until the pipe changes, obstacle is closed or the deadline comes.
func (p *pipe) waitLocked(deadline time.Time, obstacle <-chan struct{}) {
	changed := p.changed.next()
	p.Unlock()
	defer p.Lock()
	var late <-chan time.Time
	if !deadline.IsZero() {
		timer := time.NewTimer(time.Until(deadline))
		defer timer.Stop()
		late = timer.C
	}
	select {
	case <-changed:
	case <-obstacle:
	case <-late:
	}
}

func passed(deadline time.Time) bool { return !deadline.IsZero() && !time.Now().Before(deadline) }

// sooner returns the earlier of two times. Zero means never.
func sooner(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// conn is one end of a connection.
type conn struct {
	host             *Host
	dialer, listener *Host
	local, remote    *net.TCPAddr
	in, out          *pipe
}

func pair(a *Host, aAddr *net.TCPAddr, b *Host, bAddr *net.TCPAddr) (atA, atB *conn) {
	toA, toB := &pipe{}, &pipe{}
	return &conn{a, a, b, aAddr, bAddr, toA, toB}, &conn{b, a, b, bAddr, aAddr, toB, toA}
}

func (c *conn) delay() time.Duration { return c.host.network.delay(c.dialer, c.listener) }

func (c *conn) listenerPort() int {
	if c.host == c.listener {
		return c.local.Port
	}
	return c.remote.Port
}

// handshake waits for a round trip. If ctx ends first, it closes the connection.
func (c *conn) handshake(ctx context.Context) error {
	if c.delay() == 0 {
		return nil
	}
	select {
	case <-time.After(2 * c.delay()):
		return nil
	case <-ctx.Done():
		_ = c.Close() // the first Close can't fail
		return ctx.Err()
	}
}

func (c *conn) failure(op string, err error) error {
	return &net.OpError{Op: op, Net: "tcp", Source: c.local, Addr: c.remote, Err: err}
}

func (c *conn) Read(b []byte) (int, error) {
	p := c.in
	p.Lock()
	defer p.Unlock()
	for {
		obstacle := c.host.network.obstacle(c.dialer, c.listener, c.listenerPort())
		arrived, next := p.arrivedLocked()
		switch {
		case p.readerClosed:
			return 0, c.failure("read", net.ErrClosed)
		case p.broken:
			return 0, c.failure("read", syscall.ECONNRESET)
		case passed(p.readDeadline):
			return 0, c.failure("read", os.ErrDeadlineExceeded)
		case obstacle != nil:
		case arrived > 0 || len(b) == 0:
			p.changed.notify()
			return p.unread.Read(b[:min(len(b), arrived)])
		case p.writerClosed && next.IsZero():
			return 0, io.EOF
		}
		p.waitLocked(sooner(p.readDeadline, next), obstacle)
	}
}

func (c *conn) Write(b []byte) (written int, err error) {
	p := c.out
	p.Lock()
	defer p.Unlock()
	for myTurn := false; ; {
		obstacle := c.host.network.obstacle(c.dialer, c.listener, c.listenerPort())
		refuses := passed(p.refusesFrom)
		switch {
		case p.writerClosed:
			return written, c.failure("write", net.ErrClosed)
		case p.broken:
			return written, c.failure("write", syscall.ECONNRESET)
		case passed(p.writeDeadline):
			return written, c.failure("write", os.ErrDeadlineExceeded)
		case refuses && obstacle == nil:
			return written, c.failure("write", syscall.EPIPE)
		case !myTurn && !p.writing:
			myTurn, p.writing = true, true
			defer func() { p.writing = false; p.changed.notify() }()
		}
		if room := min(len(b)-written, bufferBytes-p.unread.Len()); myTurn && (room > 0 || len(b) == 0) {
			p.sendLocked(b[written:written+room], c.delay())
			if written += room; written == len(b) {
				return written, nil
			}
			p.changed.notify()
		}
		until := p.writeDeadline
		if !refuses {
			until = sooner(until, p.refusesFrom)
		}
		p.waitLocked(until, obstacle)
	}
}

// PeerClosed reports whether the other end's close has arrived, and how long ago that end wrote last, like TCP_INFO.
func (c *conn) PeerClosed() (closed bool, silent time.Duration) {
	p := c.in
	p.Lock()
	defer p.Unlock()
	_, next := p.arrivedLocked()
	obstacle := c.host.network.obstacle(c.dialer, c.listener, c.listenerPort())
	return p.writerClosed && next.IsZero() && obstacle == nil || p.broken, time.Since(p.wrote)
}

// CloseWrite lets the other end read EOF after the bytes that were written.
func (c *conn) CloseWrite() error {
	c.sendEnd()
	return nil
}

// sendEnd sends the end of the stream, at most once, and returns the time of its arrival.
func (c *conn) sendEnd() (arrives time.Time) {
	p, delay := c.out, c.delay()
	arrives = time.Now().Add(delay)
	p.change(func() {
		if !p.writerClosed {
			p.writerClosed = true
			p.sendLocked(nil, delay)
		}
		for _, sent := range p.underWay {
			if sent.arrives.After(arrives) {
				arrives = sent.arrives
			}
		}
	})
	return arrives
}

// Close lets the other end's writes fail, but not before it can read EOF.
func (c *conn) Close() (err error) {
	c.in.change(func() {
		if c.in.readerClosed {
			err = c.failure("close", net.ErrClosed)
		}
		c.in.readerClosed = true
	})
	arrives := c.sendEnd()
	c.in.change(func() { c.in.refusesFrom = sooner(c.in.refusesFrom, arrives) })
	n := c.host.network
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.mu.conns, c)
	return err
}

func (c *conn) reset() {
	c.in.change(func() { c.in.broken = true })
	c.out.change(func() { c.out.broken = true })
}

func (c *conn) LocalAddr() net.Addr  { return c.local }
func (c *conn) RemoteAddr() net.Addr { return c.remote }

func (c *conn) SetDeadline(t time.Time) error {
	_ = c.SetReadDeadline(t) // can't fail
	return c.SetWriteDeadline(t)
}

func (c *conn) SetReadDeadline(t time.Time) error {
	c.in.change(func() { c.in.readDeadline = t })
	return nil
}

func (c *conn) SetWriteDeadline(t time.Time) error {
	c.out.change(func() { c.out.writeDeadline = t })
	return nil
}
