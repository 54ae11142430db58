package secure

import (
	"context"
	"crypto/subtle"
	"crypto/tls"
	"io"
	"slices"
	"time"
)

// A connection ends when the authority of its other end is removed. Connections between nodes last for
// months and carry writes all the time, so ending them would fail commands at each change of the
// authority. Instead both ends show their present certificates on a second, short connection, and prove
// there that they are the ends of the first one:
//
//	client → server   32 bytes: the first half of the first connection's exported key (RFC 5705)
//	server → client   32 bytes: the second half
//
// Only the two ends know that key. Somebody in the middle, with a certificate of the removed authority,
// shares a different key with each, so the renewal fails and the connection ends.

// renewal is the ALPN name of the second connection, and the label of the exported key.
const renewal = "zankv-renewal/1"

const (
	proofBytes = 32
	// renewWithin is how long a connection outlives its authority, so that it can be renewed.
	renewWithin = 5 * time.Second
)

// trust says why a connection with a certificate may go on. The gate's lock guards it.
type trust struct {
	key       []byte // empty if TLS exports none
	authority string // of the other end's certificate
	doubted   time.Time
	holder    Peer // of that certificate
	shown     Lifetime
	// own is the authority of the certificate that this end has shown. It and renewing are for dialed
	// connections.
	own      string
	renewing bool
}

func newTrust(conn *tls.Conn) *trust {
	state := conn.ConnectionState()
	key, _ := state.ExportKeyingMaterial(renewal, nil, 2*proofBytes) // nodes speak TLS 1.3, which has one
	chain := state.VerifiedChains[0]
	return &trust{
		key: key, authority: fingerprint(chain[len(chain)-1]),
		holder: peerOf(chain[0]), shown: Lifetimes(OfClient, chain[0])[0],
	}
}

// lapsed reports whether the authority has been missing for renewWithin.
func (t *trust) lapsed(l *loaded) bool {
	if slices.Contains(l.Trusted, t.authority) {
		t.doubted = time.Time{}
		return false
	}
	if t.doubted.IsZero() {
		t.doubted = time.Now()
	}
	return time.Since(t.doubted) >= renewWithin
}

// renew tries once to put a dialed connection under the present certificates.
func (g *Gate) renew(ctx context.Context, d *dialed) {
	g.mu.Lock()
	t := g.mu.dialed[d]
	g.mu.Unlock()
	if t == nil {
		return
	}
	fresh := g.askRenewal(ctx, d, t.key)
	g.mu.Lock()
	defer g.mu.Unlock()
	if t.renewing = false; fresh != nil {
		t.authority, t.own = fresh.authority, fresh.own
	}
}

// askRenewal returns nil if the renewal fails. The next review tries again.
func (g *Gate) askRenewal(ctx context.Context, d *dialed, key []byte) *trust {
	ctx, cancel := context.WithTimeout(ctx, renewWithin/2)
	defer cancel()
	raw, err := d.below(ctx, d.address)
	if err != nil {
		return nil
	}
	defer raw.Close()
	defer context.AfterFunc(ctx, func() { _ = raw.Close() })()
	conn, fresh, err := g.shake(ctx, raw, d, renewal)
	if err != nil || len(key) == 0 || conn.ConnectionState().NegotiatedProtocol != renewal {
		return nil
	}
	_, _ = conn.Write(key[:proofBytes]) // after an error no answer comes
	answer := make([]byte, proofBytes)
	if _, err := io.ReadFull(conn, answer); err != nil || subtle.ConstantTimeCompare(answer, key[proofBytes:]) != 1 {
		return nil
	}
	return fresh
}

// answerRenewal serves the second connection of a renewal. The new certificate must give the rights that
// the first connection has.
func (g *Gate) answerRenewal(s *stream) {
	_ = s.secured.SetDeadline(time.Now().Add(renewWithin))
	proof := make([]byte, proofBytes)
	if _, err := io.ReadFull(s, proof); err != nil || s.peer.Role != Node {
		return
	}
	var answer []byte
	g.mu.Lock()
	for c, t := range g.mu.accepted {
		if t == nil || len(t.key) == 0 || subtle.ConstantTimeCompare(proof, t.key[:proofBytes]) != 1 {
			continue
		}
		if p := PeerOf(c.LocalAddr()); p.Role == Node && p.Cluster == s.peer.Cluster {
			t.authority, answer = newTrust(s.secured).authority, t.key[proofBytes:]
		}
	}
	g.mu.Unlock()
	_, _ = s.Write(answer) // the client tries again
}
