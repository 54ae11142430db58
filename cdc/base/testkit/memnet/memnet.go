// Package memnet is a network in memory that a test can cut or delay.
//
// Its listeners and connections behave as TCP's do: addresses are *net.TCPAddr, writes are buffered,
// deadlines work, and errors wrap the same errno. They block on channels only, so they don't keep the
// clock of a testing/synctest bubble from advancing. Make the Network inside the bubble.
//
// A cut is silent, like a pulled cable: dials hang, and bytes stay in the sender's buffer until the
// cut heals. [Host.Reset] is the loud failure.
//
// Hosts belong to sites. A cut and a delay hold between two sites, for all their hosts. A block
// holds from one machine to another.
//
// All methods may be called concurrently.
package memnet

import (
	"cmp"
	"context"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"
)

const (
	backlog        = 1024
	firstFreePort  = 40000
	retransmission = 200 * time.Millisecond // the least that Linux waits
)

// Network connects hosts. They share one range of ports, as processes on loopback do.
type Network struct {
	mu struct {
		sync.Mutex
		listeners map[int]*listener // by port
		conns     map[*conn]bool
		cut       map[[2]site]bool
		delay     map[[2]site]time.Duration
		loss      map[[2]site]float64
		random    *rand.Rand
		blocked   map[block]bool
		redirects map[int]int // by port
		isolated  map[*Host]bool
		lastSite  site
		lastPort  int
		changed   signal // of cut, blocked and isolated
	}
}

// New returns a network without hosts.
func New() *Network {
	n := &Network{}
	n.mu.listeners, n.mu.conns = map[int]*listener{}, map[*conn]bool{}
	n.mu.cut, n.mu.delay, n.mu.isolated = map[[2]site]bool{}, map[[2]site]time.Duration{}, map[*Host]bool{}
	n.mu.blocked, n.mu.redirects = map[block]bool{}, map[int]int{}
	n.mu.loss, n.mu.random = map[[2]site]float64{}, rand.New(rand.NewPCG(1, 1))
	n.mu.lastPort = firstFreePort
	return n
}

type site int

// Host is one machine of a Network: the unit that can be cut off.
type Host struct {
	network *Network
	site    site
	on      *Host // see Process; nil for a machine
}

// Host adds a host at a new site.
func (n *Network) Host() *Host {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.mu.lastSite++
	return &Host{network: n, site: n.mu.lastSite}
}

// Neighbour adds a host at the site of h.
func (h *Host) Neighbour() *Host { return &Host{network: h.network, site: h.site} }

// Process adds a neighbour that shares the blocks of h.
func (h *Host) Process() *Host { return &Host{h.network, h.site, h.machine()} }

func (h *Host) machine() *Host { return cmp.Or(h.on, h) }

// Block stops or restores the connections that h makes to another host, as a firewall does. To TCP, a line that
// loses all packets in one direction is cut in both.
func (h *Host) Block(to *Host, blocked bool) { h.BlockPort(to, anyPort, blocked) }

// block is a firewall's rule between two machines.
type block struct {
	dialer, listener *Host
	port             int
}

const anyPort = 0

// BlockPort is Block for one port of the other host. Each of the two lifts only its own blocks.
func (h *Host) BlockPort(to *Host, port int, blocked bool) {
	n := h.network
	n.mu.Lock()
	defer n.mu.Unlock()
	n.mu.blocked[block{h.machine(), to.machine(), port}] = blocked
	n.mu.changed.notify()
}

// Redirect makes new connections to an address reach the listener of another one. Both must have a port.
func (n *Network) Redirect(address, to string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	port, _ := portOf(address)
	n.mu.redirects[port], _ = portOf(to)
}

// Delay sets the time that bytes take between the sites of two hosts, in each direction. A dial takes twice as long.
func (n *Network) Delay(a, b *Host, oneWay time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.mu.delay[[2]site{a.site, b.site}], n.mu.delay[[2]site{b.site, a.site}] = oneWay, oneWay
}

// Lose sets the share of writes between the sites of two hosts that must be sent again. They hold up later ones.
func (n *Network) Lose(a, b *Host, share float64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.mu.loss[[2]site{a.site, b.site}], n.mu.loss[[2]site{b.site, a.site}] = share, share
}

func (n *Network) delay(a, b *Host) time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	line := [2]site{a.site, b.site}
	if n.mu.random.Float64() < n.mu.loss[line] {
		return n.mu.delay[line] + retransmission
	}
	return n.mu.delay[line]
}

// Cut stops or restores all traffic between the sites of two hosts.
func (n *Network) Cut(a, b *Host, cut bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.mu.cut[[2]site{a.site, b.site}], n.mu.cut[[2]site{b.site, a.site}] = cut, cut
	n.mu.changed.notify()
}

// Isolate stops or restores all traffic between h and other hosts.
func (h *Host) Isolate(isolated bool) {
	n := h.network
	n.mu.Lock()
	defer n.mu.Unlock()
	n.mu.isolated[h] = isolated
	n.mu.changed.notify()
}

// Reset breaks all connections of h. Both ends get ECONNRESET, and unread bytes are lost.
func (h *Host) Reset() {
	n := h.network
	n.mu.Lock()
	conns := slices.Collect(maps.Keys(n.mu.conns))
	n.mu.Unlock()
	for _, c := range conns {
		if c.dialer == h || c.listener == h { // h may have closed its end behind a cut
			c.reset()
		}
	}
}

// obstacle returns nil if the connections that a makes reach a port of b. Otherwise it returns a channel that is
// closed when that may have changed.
func (n *Network) obstacle(a, b *Host, port int) <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.obstacleLocked(a, b, port)
}

func (n *Network) obstacleLocked(a, b *Host, port int) <-chan struct{} {
	cut := n.mu.cut[[2]site{a.site, b.site}] || n.mu.blocked[block{a.machine(), b.machine(), anyPort}] ||
		n.mu.blocked[block{a.machine(), b.machine(), port}]
	if a != b && (cut || n.mu.isolated[a] || n.mu.isolated[b]) {
		return n.mu.changed.next()
	}
	return nil
}

func (n *Network) freePortLocked() int {
	for n.mu.lastPort++; n.mu.listeners[n.mu.lastPort] != nil; {
		n.mu.lastPort++
	}
	return n.mu.lastPort
}

func portOf(addr string) (int, error) {
	_, port, err := net.SplitHostPort(addr)
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(port)
}

func loopback(port int) *net.TCPAddr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port} }

// Listen listens on the port of addr, or on a free one if that is 0. The listener's address is on
// 127.0.0.1, whichever host addr names.
func (h *Host) Listen(addr string) (net.Listener, error) {
	port, err := portOf(addr)
	if err != nil {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Err: err}
	}
	n := h.network
	n.mu.Lock()
	defer n.mu.Unlock()
	if port == 0 {
		port = n.freePortLocked()
	}
	if n.mu.listeners[port] != nil {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Addr: loopback(port), Err: syscall.EADDRINUSE}
	}
	l := &listener{host: h, addr: loopback(port), waiting: make(chan *conn, backlog), closed: make(chan struct{})}
	n.mu.listeners[port] = l
	return l, nil
}

// Dial connects to the listener on the port of addr. While that listener's host is cut off, Dial
// waits until the cut heals or ctx ends.
func (h *Host) Dial(ctx context.Context, addr string) (net.Conn, error) {
	port, err := portOf(addr)
	for err == nil && ctx.Err() == nil {
		var c *conn
		var obstacle <-chan struct{}
		if c, obstacle, err = h.connect(port); c != nil {
			if err = c.handshake(ctx); err == nil {
				return c, nil
			}
		}
		if obstacle != nil {
			select {
			case <-obstacle:
			case <-ctx.Done():
			}
		}
	}
	if err == nil {
		err = ctx.Err()
	}
	return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: loopback(port), Err: err}
}

// connect returns one of three: a connection, the obstacle to wait for, or an error.
func (h *Host) connect(port int) (*conn, <-chan struct{}, error) {
	n := h.network
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.mu.listeners[cmp.Or(n.mu.redirects[port], port)]
	if l == nil {
		return nil, nil, syscall.ECONNREFUSED
	}
	if obstacle := n.obstacleLocked(h, l.host, l.addr.Port); obstacle != nil {
		return nil, obstacle, nil
	}
	near, far := pair(h, loopback(n.freePortLocked()), l.host, l.addr)
	select {
	case l.waiting <- far:
		n.mu.conns[near], n.mu.conns[far] = true, true
		return near, nil, nil
	default:
		return nil, nil, syscall.ECONNREFUSED
	}
}

type listener struct {
	host    *Host
	addr    *net.TCPAddr
	waiting chan *conn
	closed  chan struct{}
}

func (l *listener) Addr() net.Addr { return l.addr }

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.waiting:
		return c, nil
	case <-l.closed:
		return nil, &net.OpError{Op: "accept", Net: "tcp", Addr: l.addr, Err: net.ErrClosed}
	}
}

// Close frees the port, and resets the connections that nobody has accepted.
func (l *listener) Close() error {
	n := l.host.network
	n.mu.Lock()
	if n.mu.listeners[l.addr.Port] != l {
		n.mu.Unlock()
		return &net.OpError{Op: "close", Net: "tcp", Addr: l.addr, Err: net.ErrClosed}
	}
	delete(n.mu.listeners, l.addr.Port)
	close(l.closed)
	n.mu.Unlock()
	for {
		select {
		case c := <-l.waiting:
			c.reset()
			_ = c.Close() // the first Close can't fail
		default:
			return nil
		}
	}
}
