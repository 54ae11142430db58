package secure

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"slices"
	"sync/atomic"
	"time"
)

// Listen returns a listener whose connections speak TLS if their clients do. protocols are offered by ALPN.
func (k *Keys) Listen(l net.Listener, protocols ...string) net.Listener {
	return &listener{Listener: l, keys: k, protocols: protocols}
}

type listener struct {
	net.Listener
	keys      *Keys
	protocols []string
	gate      *Gate // nil for Keys.Listen
	port      Port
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
	name     atomic.Pointer[string]
	closed   atomic.Bool
}

// stream carries the content of a Conn.
type stream struct {
	io.ReadWriter
	secured *tls.Conn // nil for clear text
	peer    Peer
	err     error // why the connection carries nothing
}

// recordHandshake is the first byte of a client of TLS.
const recordHandshake = 0x16

func (c *Conn) open() (*stream, error) {
	if s := c.stream.Load(); s != nil {
		return s, s.err
	}
	c.turn <- struct{}{}
	defer func() { <-c.turn }()
	if s := c.stream.Load(); s != nil {
		return s, s.err
	}
	first := make([]byte, 1)
	if _, err := io.ReadFull(c.Conn, first); err != nil {
		return nil, err // after a deadline the next call may succeed
	}
	wire := &wire{Conn: c.Conn, first: first, closed: &c.closed}
	s := &stream{ReadWriter: wire}
	if first[0] == recordHandshake {
		s.err = s.handshake(wire, c.listener)
	}
	if gate := c.listener.gate; gate != nil && s.err == nil {
		s.err = gate.admit(c, s)
	}
	c.stream.Store(s)
	return s, s.err
}

func (s *stream) handshake(wire net.Conn, on *listener) error {
	l := on.keys.current.Load()
	if on.gate == nil { // a gate reloads by itself, so that no handshake waits for a disk
		l = on.keys.latest()
	}
	config := &tls.Config{
		MinVersion: tls.VersionTLS12, Certificates: l.certificates, NextProtos: on.protocols,
		ClientCAs: l.authorities, ClientAuth: tls.VerifyClientCertIfGiven,
		SessionTicketsDisabled: true, DynamicRecordSizingDisabled: true,
	}
	config.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if on.gate != nil && slices.Contains(hello.SupportedProtos, renewal) {
			config.NextProtos = []string{renewal}
		}
		return config, nil
	}
	secured := tls.Server(wire, config)
	ctx, cancel := context.WithTimeout(context.Background(), handshakeWithin)
	defer cancel()
	if err := secured.HandshakeContext(ctx); err != nil {
		return err
	}
	s.ReadWriter, s.secured, s.peer = secured, secured, Peer{TLS: true}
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

// Write implements net.Conn. If the client hasn't sent anything after handshakeWithin, it closes the
// connection, because no deadline for writing ends that wait.
func (c *Conn) Write(p []byte) (int, error) {
	if c.stream.Load() == nil {
		silent := time.AfterFunc(handshakeWithin, func() { _ = c.Close() })
		_, err := c.open()
		if silent.Stop(); err != nil {
			return 0, err
		}
	}
	s, err := c.open()
	if err != nil {
		return 0, err
	}
	return s.Write(p)
}

// CloseWrite tells the client that nothing more comes.
func (c *Conn) CloseWrite() error {
	if s := c.stream.Load(); s != nil && s.secured != nil {
		return s.secured.CloseWrite()
	}
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return net.ErrClosed
}

// Close implements net.Conn.
func (c *Conn) Close() error {
	c.closed.Store(true)
	if gate := c.listener.gate; gate != nil {
		gate.forget(c)
	}
	if s := c.stream.Load(); s != nil && s.secured != nil {
		return s.secured.Close()
	}
	return c.Conn.Close()
}

// LocalAddr returns an address for PeerOf.
func (c *Conn) LocalAddr() net.Addr { return localAddr{c.Conn.LocalAddr(), c} }

// NetConn returns the raw connection, as that of tls.Conn does.
func (c *Conn) NetConn() net.Conn { return c.Conn }

// Raw returns the connection below TLS, for options of its socket.
func Raw(conn net.Conn) net.Conn {
	for {
		upper, ok := conn.(interface{ NetConn() net.Conn })
		if !ok {
			return conn
		}
		conn = upper.NetConn()
	}
}

// wire is an accepted connection whose first bytes were read already.
type wire struct {
	net.Conn
	first  []byte
	closed *atomic.Bool
}

// Read implements net.Conn.
func (w *wire) Read(p []byte) (int, error) {
	if len(w.first) == 0 {
		return w.Conn.Read(p)
	}
	n := copy(p, w.first)
	w.first = w.first[n:]
	return n, nil
}

// goodbyeWithin bounds the sending of TLS's last alert. crypto/tls would wait five seconds for a client
// that doesn't read, and servers don't expect Close to block.
const goodbyeWithin = 20 * time.Millisecond

// SetWriteDeadline implements net.Conn. Only crypto/tls calls it.
func (w *wire) SetWriteDeadline(t time.Time) error {
	if w.closed.Load() {
		t = time.Now().Add(goodbyeWithin)
	}
	return w.Conn.SetWriteDeadline(t)
}
