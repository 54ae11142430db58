package secure

import (
	"context"
	"crypto/tls"
	"net"
	"sync/atomic"
)

// Listen returns a listener whose connections speak TLS if their clients do. protocols are offered by ALPN.
func (k *Keys) Listen(l net.Listener, protocols ...string) net.Listener {
	return &listener{Listener: l, keys: k, protocols: protocols}
}

type listener struct {
	net.Listener
	keys      *Keys
	protocols []string
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	raw, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &Conn{Conn: raw, listener: l, turn: make(chan struct{}, 1)}, nil
}

// Conn is an accepted connection. Its first read or write waits for the client's first byte, and for the
// handshake if that byte begins one.
type Conn struct {
	net.Conn // the raw one
	listener *listener
	stream   atomic.Pointer[stream]
	turn     chan struct{} // has an element while a goroutine makes the stream
}

// stream carries the content of a Conn.
type stream struct {
	net.Conn
	peer Peer
}

// recordHandshake is the first byte of a client of TLS.
const recordHandshake = 0x16

func (c *Conn) open() (*stream, error) {
	if s := c.stream.Load(); s != nil {
		return s, nil
	}
	c.turn <- struct{}{}
	defer func() { <-c.turn }()
	if s := c.stream.Load(); s != nil {
		return s, nil
	}
	first := make([]byte, 1)
	if _, err := c.Conn.Read(first); err != nil {
		return nil, err // after a deadline the next call may succeed
	}
	s := &stream{Conn: &unread{c.Conn, first}}
	var err error
	if first[0] == recordHandshake {
		err = s.handshake(c.listener) // after an error, all calls of the stream return it
	}
	c.stream.Store(s)
	return s, err
}

func (s *stream) handshake(on *listener) error {
	l := on.keys.latest()
	secured := tls.Server(s.Conn, &tls.Config{
		MinVersion: tls.VersionTLS12, Certificates: l.certificates, NextProtos: on.protocols,
		ClientCAs: l.authorities, ClientAuth: tls.VerifyClientCertIfGiven, SessionTicketsDisabled: true,
	})
	s.Conn = secured
	ctx, cancel := context.WithTimeout(context.Background(), handshakeWithin)
	defer cancel()
	if err := secured.HandshakeContext(ctx); err != nil {
		return err
	}
	s.peer.TLS = true
	if chains := secured.ConnectionState().VerifiedChains; len(chains) > 0 {
		s.peer = peerOf(chains[0][0])
	}
	return nil
}

// Read implements net.Conn.
func (c *Conn) Read(p []byte) (int, error) {
	s, err := c.open()
	if err != nil {
		return 0, err
	}
	return s.Read(p)
}

// Write implements net.Conn.
func (c *Conn) Write(p []byte) (int, error) {
	s, err := c.open()
	if err != nil {
		return 0, err
	}
	return s.Write(p)
}

// LocalAddr returns an address for PeerOf.
func (c *Conn) LocalAddr() net.Addr { return localAddr{c.Conn.LocalAddr(), c} }

// NetConn returns the raw connection, as that of tls.Conn does.
func (c *Conn) NetConn() net.Conn { return c.Conn }

// unread is a connection whose first bytes were read already.
type unread struct {
	net.Conn
	first []byte
}

// Read implements net.Conn.
func (u *unread) Read(p []byte) (int, error) {
	if len(u.first) == 0 {
		return u.Conn.Read(p)
	}
	n := copy(p, u.first)
	u.first = u.first[n:]
	return n, nil
}
