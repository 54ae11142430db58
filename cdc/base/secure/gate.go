package secure

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
)

// Port is the kind of a port.
type Port string

// The kinds of ports.
const (
	Redis Port = "redis"
	HTTP  Port = "http"
	GRPC  Port = "grpc"
	Raft  Port = "raft"
)

// GateOptions configure a Gate. Keys and Dial may be nil.
type GateOptions struct {
	Keys *Keys
	// Cluster is the id of the process's cluster, Host the name or address under which others reach it.
	Cluster, Host string
	// Modes returns the modes in force. It is called for each connection.
	Modes func() Modes
	// Dial makes the connections below TLS; nil means TCP.
	Dial   Dial
	Logger *slog.Logger
	// Others returns the certificates that the process uses or is shown elsewhere. It may be nil.
	Others func() []Lifetime
}

// Gate applies a cluster's modes to all connections of one data node or placement driver. Without keys it
// hands out listeners and dialers unchanged.
type Gate struct {
	opts GateOptions
	mu   struct {
		sync.Mutex
		accepted map[*Conn]*trust // nil values for clear text
		dialed   map[*dialed]*trust
		past     map[PlainClient]time.Time // when the last connection of each client ended
	}
}

// NewGate returns a gate, or an error if the certificate isn't one for a node of the cluster at the host.
// Later files that aren't count as bad ones.
func NewGate(o GateOptions) (*Gate, error) {
	if o.Dial == nil {
		o.Dial = dialTCP
	}
	g := &Gate{opts: o}
	g.mu.accepted, g.mu.dialed, g.mu.past = map[*Conn]*trust{}, map[*dialed]*trust{}, map[PlainClient]time.Time{}
	if o.Keys == nil {
		return g, g.lacksCertificate()
	}
	demand := func(l *loaded) error {
		if err := l.serves(o.Cluster, o.Host); err != nil {
			return fmt.Errorf("TLS certificate %s: %w", o.Keys.files.Cert, err)
		}
		return nil
	}
	o.Keys.demand.Store(&demand)
	return g, demand(o.Keys.current.Load())
}

func (g *Gate) lacksCertificate() error {
	if m := g.opts.Modes(); m.NeedCertificates() {
		return fmt.Errorf("the cluster's TLS modes are %s for clients and %s for nodes, and this process has no "+
			"certificate: add tls_cert_file, tls_key_file and tls_ca_file to its configuration", m.Clients, m.Nodes)
	}
	return nil
}

// Listen returns a listener that serves TLS, and clear text as long as the modes allow it.
func (g *Gate) Listen(l net.Listener, port Port) net.Listener {
	if g.opts.Keys == nil {
		return l
	}
	protocols := map[Port][]string{HTTP: {"http/1.1"}, GRPC: {"h2"}}
	return &listener{Listener: l, keys: g.opts.Keys, protocols: protocols[port], gate: g, port: port}
}

// admit decides about a connection whose first byte or handshake has arrived, and watches it from then on.
func (g *Gate) admit(c *Conn, s *stream) error {
	port := c.listener.port
	var t *trust
	switch {
	case s.secured == nil && g.opts.Modes().Requires(port):
		g.mu.Lock()
		g.rememberLocked(c)
		g.mu.Unlock()
		refuse(c.Conn, s, port)
		return io.EOF
	case s.secured == nil:
	case s.secured.ConnectionState().NegotiatedProtocol == renewal:
		g.answerRenewal(s)
		return io.EOF
	case port == Raft && (s.peer.Role != Node || s.peer.Cluster != g.opts.Cluster):
		return errors.New("TLS: raft needs the certificate of a node of this cluster")
	case s.peer.Role == "":
		return nil // no change of modes or authorities concerns it
	default:
		t = newTrust(s.secured)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if c.closed.Load() { // Close has called forget already
		return net.ErrClosed
	}
	g.mu.accepted[c] = t
	return nil
}

func (g *Gate) forget(c *Conn) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if t, ok := g.mu.accepted[c]; ok && t == nil && c.listener.port != Raft {
		g.rememberLocked(c)
	}
	delete(g.mu.accepted, c)
}

// Run ends the connections that the modes or the authorities don't allow any more, until ctx ends. Then it
// returns nil. It returns an error when the modes demand a certificate that the process lacks.
func (g *Gate) Run(ctx context.Context) error {
	var renewals sync.WaitGroup
	defer renewals.Wait()
	modes, said := g.opts.Modes(), ""
	for wait.For(ctx, reloadEvery) == nil {
		if g.opts.Keys == nil {
			if err := g.lacksCertificate(); err != nil {
				return err
			}
			continue
		}
		if m := g.opts.Modes(); m.Clients != modes.Clients || m.Nodes != modes.Nodes {
			g.opts.Logger.Info("the TLS modes have changed", "clients", m.Clients, "nodes", m.Nodes)
			modes = m
		}
		l := g.opts.Keys.latest()
		said = g.logFiles(l, said)
		ended, due := g.review(l, modes)
		for _, conn := range ended {
			_ = conn.Close()
		}
		if len(ended) > 0 {
			g.opts.Logger.Warn("connections were closed: they had no TLS, or their authority was removed",
				"connections", len(ended), "first", ended[0].RemoteAddr().String())
		}
		for _, d := range due {
			renewals.Go(func() { g.renew(ctx, d) })
		}
	}
	return nil
}

// logFiles logs the state of the files if it differs from the last one, and returns it.
func (g *Gate) logFiles(l *loaded, last string) string {
	state := fmt.Sprint(l.leaf().SerialNumber, l.Trusted, l.Problem)
	switch {
	case state == last:
	case l.Problem != nil:
		g.opts.Logger.Error("the TLS files can't be used; the earlier ones stay in force", "error", l.Problem)
	default:
		g.opts.Logger.Info("TLS certificate loaded", "name", l.Self.Name, "expires", l.Expires, "authorities", len(l.Trusted))
	}
	return state
}

// review returns the connections that must end, and those that need a renewal.
func (g *Gate) review(l *loaded, modes Modes) (ended []net.Conn, due []*dialed) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for c, t := range g.mu.accepted {
		if t == nil && modes.Requires(c.listener.port) || t != nil && t.lapsed(l) {
			ended = append(ended, c)
		}
	}
	for d, t := range g.mu.dialed {
		switch {
		case t == nil && modes.Nodes != Accept || t != nil && t.lapsed(l):
			ended = append(ended, d)
		case t != nil && !t.renewing && (t.own != l.Authority || !slices.Contains(l.Trusted, t.authority)):
			t.renewing = true
			due = append(due, d)
		}
	}
	for client, last := range g.mu.past {
		if time.Since(last) > Remembered {
			delete(g.mu.past, client)
		}
	}
	return ended, due
}
