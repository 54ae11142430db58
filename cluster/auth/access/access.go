// Package access decides what the callers of a process's ports may do.
//
// A Caller gets its rights from its certificate, the operator's token or its address (caller.go). Each
// port has a Table that says which rights a request needs (rule.go). A request on a namespace needs that
// namespace's password or an allowed address as well (namespace.go), or an ACL user with rights to all its
// keys (users.go).
//
// Invariants, which cli/test/roles tries:
//
//  1. A request without a rule is refused.
//  2. A namespace's password gives no right.
//  3. With a token, no address makes an operator. Under secure.Require, none makes a member either.
package access

import (
	"fmt"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cluster/auth/audit"
	"github.com/zankv/zankv/cluster/auth/password"
)

// Everywhere stands for all addresses.
var Everywhere = []netip.Prefix{netip.PrefixFrom(netip.IPv4Unspecified(), 0), netip.PrefixFrom(netip.IPv6Unspecified(), 0)}

// Options are what the rules of one process depend on.
type Options struct {
	// Cluster is the id of the process's cluster.
	Cluster string
	// IsHost reports whether an address belongs to one of the cluster's processes. It may be nil.
	IsHost func(netip.Addr) bool
	// Allow are the networks in the configuration's "allow".
	Allow []netip.Prefix
	// DistrustLoopback treats this machine's addresses like any others: only IsHost and Allow give them rights.
	DistrustLoopback bool
	// Unguarded lets every address do what releases without "allow" let it do.
	Unguarded bool
	// Token is the operator's token, or "".
	Token string
	// Mode returns the mode of TLS between nodes. It is called for each request. Nil means secure.Accept.
	Mode func() secure.Mode
	// Passwords returns the stored passwords of all namespaces.
	Passwords func() []string
	// Audit takes changes and refusals. It may be nil.
	Audit *audit.Log
	// Log takes refusals.
	Log func(msg string, args ...any)
}

// Rules say who may use a process's ports. All methods may be called from any goroutine.
type Rules struct {
	// Throttle stands before every check of a password or token, on all ports of the process.
	Throttle *password.Throttle

	opts Options
	said atomic.Int64 // when a refusal was last logged, in ns since 1970
}

// New returns the rules of one process.
func New(opts Options) *Rules {
	throttle := password.NewThrottle(opts.Log)
	throttle.OnWrong = func(from, account string) {
		opts.Audit.RecordLimited(audit.Entry{
			Who: stranger, From: from, What: "login", Details: map[string]string{"for": account}, Error: "wrong password",
		})
	}
	return &Rules{Throttle: throttle, opts: opts}
}

// ipOf returns a connection's address without its port, or the zero Addr if it isn't TCP.
func ipOf(a net.Addr) netip.Addr {
	if tcp, ok := secure.Plain(a).(*net.TCPAddr); ok {
		return tcp.AddrPort().Addr().Unmap().WithZone("")
	}
	return netip.Addr{}
}

// Refusal returns why a caller may not use the namespaces without a password, or "" if it may.
func (r *Rules) Refusal(c Caller) string {
	if c.Has(OpenNamespaces) {
		return ""
	}
	admitted := "its own machine and its cluster"
	if r.opts.DistrustLoopback {
		admitted = "its cluster"
	}
	return "without a password this node lets in only " + admitted + "; " + addToAllow(c)
}

func addToAllow(c Caller) string {
	return fmt.Sprintf(`to let this address in, add "allow": [%q] to the node's configuration and restart it`, c.host())
}

func (c Caller) host() string {
	host, _, _ := net.SplitHostPort(c.From) // an address that isn't TCP has none
	return host
}

// LogRefusal logs that a caller was refused, at most once a minute.
func (r *Rules) LogRefusal(c Caller, why string) {
	const pause = int64(time.Minute)
	if now, last := time.Now().UnixNano(), r.said.Load(); now-last > pause && r.said.CompareAndSwap(last, now) {
		r.opts.Log("a connection was refused; further ones within a minute aren't logged", "from", c.host(), "why", why)
	}
}

// WarnOfLoopback logs a warning if the process has a token or passwords, and trusts loopback. It reports
// whether it has done so.
func (r *Rules) WarnOfLoopback() bool {
	if r.opts.DistrustLoopback || r.opts.Token == "" && len(r.opts.Passwords()) == 0 {
		return false
	}
	r.opts.Log("connections over loopback are trusted like the cluster's nodes, and so are the clients of any proxy " +
		`or sidecar on this machine: to end that, add "trust_loopback": false to the configuration`)
	return true
}
