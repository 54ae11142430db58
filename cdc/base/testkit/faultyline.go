package testkit

import (
	"bytes"
	"context"
	"net"
	"sync/atomic"
)

// FaultyLine flips a bit in a marker that passes through its connections, as a faulty network card does. It misses a
// marker that is split between two reads or writes.
type FaultyLine struct {
	Marker string
	// Out and In are the numbers of flips that are left for the bytes that the dialer writes, and for those it reads.
	Out, In atomic.Int64
}

// Dial returns a dial function whose connections pass through the line.
func (l *FaultyLine) Dial(below func(context.Context, string) (net.Conn, error)) func(context.Context,
	string) (net.Conn, error) {
	return func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := below(ctx, address)
		if err != nil {
			return nil, err
		}
		return faultyConn{conn, l}, nil
	}
}

// Spent reports whether all flips have happened.
func (l *FaultyLine) Spent() bool { return l.Out.Load() == 0 && l.In.Load() == 0 }

func (l *FaultyLine) maybeFlip(b []byte, left *atomic.Int64) {
	i := bytes.Index(b, []byte(l.Marker))
	if n := left.Load(); i >= 0 && n > 0 && left.CompareAndSwap(n, n-1) {
		b[i] ^= 1
	}
}

type faultyConn struct {
	net.Conn
	line *FaultyLine
}

func (c faultyConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.line.maybeFlip(p[:n], &c.line.In)
	return n, err
}

func (c faultyConn) Write(p []byte) (int, error) {
	p = bytes.Clone(p)
	c.line.maybeFlip(p, &c.line.Out)
	return c.Conn.Write(p)
}
