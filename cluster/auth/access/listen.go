package access

import (
	"errors"
	"net"
	"sync/atomic"

	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cluster/auth/audit"
)

// Listener returns a listener for the raft port. It drops the connections that Members doesn't admit.
func (r *Rules) Listener(l net.Listener) net.Listener { return guarded{l, r} }

type guarded struct {
	net.Listener
	rules *Rules
}

// Accept implements net.Listener.
func (g guarded) Accept() (net.Conn, error) {
	for {
		conn, err := g.Listener.Accept()
		if err != nil || g.rules.OfConn(conn.RemoteAddr(), conn.LocalAddr()).Has(Members.Needs) {
			return conn, err
		}
		if secure.Plain(conn.LocalAddr()) != conn.LocalAddr() { // a certificate may follow
			return &undecided{Conn: conn, rules: g.rules}, nil
		}
		_ = g.rules.member(conn) // for the log
		_ = conn.Close()
	}
}

var errNoMember = errors.New("the raft port takes only the cluster's nodes")

// member returns an error, and logs it, if the other end may not use the raft port.
func (r *Rules) member(conn net.Conn) error {
	c := r.OfConn(conn.RemoteAddr(), conn.LocalAddr())
	if c.Has(Members.Needs) {
		return nil
	}
	how := "it needs a node's certificate of this cluster"
	if r.trustsAddresses() {
		how = addToAllow(c)
	}
	r.LogRefusal(c, errNoMember.Error()+"; "+how)
	r.opts.Audit.RecordLimited(audit.Entry{Who: c.Who, From: c.From, What: "raft", Error: errNoMember.Error()})
	return errNoMember
}

// undecided is a connection whose address gives no right. Its first read shows its certificate.
type undecided struct {
	net.Conn
	rules    *Rules
	admitted atomic.Bool
}

// Read implements net.Conn.
func (u *undecided) Read(p []byte) (int, error) {
	n, err := u.Conn.Read(p)
	if n > 0 && !u.admitted.Load() {
		if err := u.rules.member(u.Conn); err != nil {
			_ = u.Close()
			return 0, err
		}
		u.admitted.Store(true)
	}
	return n, err
}

// NetConn returns the connection below, as that of tls.Conn does.
func (u *undecided) NetConn() net.Conn { return u.Conn }
