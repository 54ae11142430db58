package secure

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"time"
)

// Dial connects to an address.
type Dial = func(ctx context.Context, address string) (net.Conn, error)

func dialTCP(ctx context.Context, address string) (net.Conn, error) {
	return (&net.Dialer{Timeout: 2 * time.Second}).DialContext(ctx, "tcp", address)
}

// Dial returns the way to connect to a process of the own cluster.
func (g *Gate) Dial() Dial { return g.dialer(g.opts.Dial, g.opts.Cluster) }

// DialAny returns the way to connect to a node of any cluster whose authority is trusted. below makes the
// connections below TLS, as through a proxy; nil means GateOptions.Dial.
func (g *Gate) DialAny(below Dial) Dial {
	if below == nil {
		below = g.opts.Dial
	}
	return g.dialer(below, "")
}

func (g *Gate) dialer(below Dial, cluster string) Dial {
	if g.opts.Keys == nil {
		return below
	}
	return func(ctx context.Context, address string) (net.Conn, error) {
		raw, err := below(ctx, address)
		if err != nil {
			return nil, err
		}
		d := &dialed{gate: g, below: below, address: address, cluster: cluster}
		secured, t, err := g.shake(ctx, raw, d)
		switch {
		case err == nil:
			d.Conn = secured
		case g.opts.Modes().Nodes != Accept || ctx.Err() != nil || errors.Is(err, context.DeadlineExceeded):
			return nil, err // a server that is only slow must not get a lasting connection in clear text
		default:
			d.failure = err
			if d.Conn, err = below(ctx, address); err != nil {
				return nil, err
			}
		}
		g.mu.Lock()
		defer g.mu.Unlock()
		g.mu.dialed[d] = t
		return d, nil
	}
}

// shake performs a mutual handshake with the node that d leads to. After an error raw is closed.
func (g *Gate) shake(ctx context.Context, raw net.Conn, d *dialed, protocols ...string) (*tls.Conn, *trust, error) {
	l := g.opts.Keys.current.Load()
	config := l.client(d.address)
	config.NextProtos = protocols
	config.VerifyConnection = func(s tls.ConnectionState) error {
		if p := peerOf(s.VerifiedChains[0][0]); p.Role != Node || d.cluster != "" && p.Cluster != d.cluster {
			return fmt.Errorf("the certificate is that of %s %q of cluster %q: want a node's", p.Role, p.Name, p.Cluster)
		}
		return nil
	}
	// By default the handshake would succeed without a certificate, and the server would refuse the requests.
	config.GetClientCertificate = func(asked *tls.CertificateRequestInfo) (*tls.Certificate, error) {
		if asked.SupportsCertificate(&l.certificates[0]) != nil {
			return nil, errors.New("the other process doesn't trust the authority of this one's certificate")
		}
		return &l.certificates[0], nil
	}
	secured, err := begin(ctx, raw, d.address, config)
	if err != nil {
		return nil, nil, err
	}
	t := newTrust(secured)
	t.own = l.Authority
	return secured, t, nil
}

// dialed is a connection that a Gate has made.
type dialed struct {
	net.Conn
	gate             *Gate
	below            Dial
	address, cluster string
	failure          error // why it has no TLS
}

// NetConn returns the next lower connection.
func (d *dialed) NetConn() net.Conn { return d.Conn }

// Close implements net.Conn. It sends no alert, which could block: the protocols between nodes notice
// a message that is cut off.
func (d *dialed) Close() error {
	d.gate.mu.Lock()
	delete(d.gate.mu.dialed, d)
	d.gate.mu.Unlock()
	return Raw(d.Conn).Close()
}
