package direct

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
)

// NodeTLS puts a node's TLS on top of a Dial, as far as its cluster's mode demands. nil adds none.
type NodeTLS func(below Dial) Dial

// Own returns the way to the node's own cluster. It is nil if t is.
func (t NodeTLS) Own() Dial {
	if t == nil {
		return nil
	}
	return t(nil)
}

// Link returns the way to another cluster, which may be at another step of the change to TLS. If wanted is
// nil, the own cluster's mode decides. Otherwise all connections have TLS, or none.
func (t NodeTLS) Link(below Dial, wanted *bool) Dial {
	dial := below
	if t != nil && (wanted == nil || *wanted) {
		dial = t(below)
	}
	if wanted == nil || !*wanted {
		return dial
	}
	return func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := dial(ctx, address)
		if err != nil || hasTLS(conn) {
			return conn, err
		}
		_ = conn.Close()
		return nil, fmt.Errorf("the link to %s must have TLS, and has none%sgive the nodes of both clusters "+
			"certificates, and each other's authority", address, remedyMark)
	}
}

func hasTLS(conn net.Conn) bool {
	if _, ok := conn.(*tls.Conn); ok {
		return true
	}
	upper, ok := conn.(interface{ NetConn() net.Conn })
	return ok && hasTLS(upper.NetConn())
}
