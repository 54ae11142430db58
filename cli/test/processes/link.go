package processes

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"sync"
)

// Link is the network between programs and the servers that they reach through it. It is an HTTP
// proxy (CONNECT) that can cut the connections to some of the servers, and heal them again.
// Programs must be told to use Address as their proxy. Its methods may be called from any
// goroutine.
type Link struct {
	listener net.Listener
	ctx      context.Context
	cancel   context.CancelFunc
	running  sync.WaitGroup
	mu       struct {
		sync.Mutex
		conns map[*passage]bool
		cut   map[string]bool // by port
	}
}

// passage is one connection: its two halves, and the server's port.
type passage struct {
	client, server net.Conn
	port           string
}

func (p *passage) close() {
	_ = p.client.Close()
	if p.server != nil {
		_ = p.server.Close()
	}
}

// NewLink listens on a free port of 127.0.0.1. Close ends it.
func NewLink() (*Link, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, fmt.Errorf("processes: link: %w", err)
	}
	k := &Link{listener: l}
	k.mu.conns, k.mu.cut = map[*passage]bool{}, map[string]bool{}
	k.ctx, k.cancel = context.WithCancel(context.Background())
	k.running.Go(k.accept)
	return k, nil
}

// Address returns the value for the option --proxy.
func (k *Link) Address() string { return "http://" + k.listener.Addr().String() }

// Cut drops all connections to the servers at these addresses and refuses new ones until Heal. Only
// the ports of the addresses count.
func (k *Link) Cut(addrs ...string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, a := range addrs {
		if _, port, err := net.SplitHostPort(a); err == nil {
			k.mu.cut[port] = true
		}
	}
	for p := range k.mu.conns {
		if k.mu.cut[p.port] {
			p.close()
			delete(k.mu.conns, p)
		}
	}
}

// Heal allows connections to all servers again.
func (k *Link) Heal() {
	k.mu.Lock()
	defer k.mu.Unlock()
	clear(k.mu.cut)
}

// Passing returns the number of connections to the servers at these addresses.
func (k *Link) Passing(addrs ...string) (n int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for p := range k.mu.conns {
		if slices.ContainsFunc(addrs, func(a string) bool { _, port, err := net.SplitHostPort(a); return err == nil && port == p.port }) {
			n++
		}
	}
	return n
}

// Close drops all connections and waits for all goroutines to end.
func (k *Link) Close() error {
	k.cancel()
	err := k.listener.Close()
	k.mu.Lock()
	for p := range k.mu.conns {
		p.close()
	}
	k.mu.Unlock()
	k.running.Wait()
	return err
}

func (k *Link) accept() {
	for {
		c, err := k.listener.Accept()
		if err != nil {
			return
		}
		k.running.Go(func() { k.serve(c) })
	}
}

// serve handles one connection. It returns when either side closes it.
func (k *Link) serve(client net.Conn) {
	p := &passage{client: client}
	defer k.drop(p)
	if !k.keep(p) {
		return
	}
	from := bufio.NewReader(client)
	req, err := http.ReadRequest(from)
	if err != nil || req.Method != http.MethodConnect || !k.open(p, req.Host) {
		_, _ = io.WriteString(client, "HTTP/1.1 502 Bad Gateway\r\nContent-Length: 0\r\n\r\n")
		return
	}
	if _, err := io.WriteString(client, "HTTP/1.1 200 Connected\r\n\r\n"); err != nil {
		return
	}
	var back sync.WaitGroup
	back.Go(func() {
		_, _ = io.Copy(client, p.server)
		p.close()
	})
	_, _ = io.Copy(p.server, from)
	p.close()
	back.Wait()
}

// open connects to the server, unless the server is cut off.
func (k *Link) open(p *passage, addr string) bool {
	_, port, err := net.SplitHostPort(addr)
	if err != nil {
		return false
	}
	var d net.Dialer
	server, err := d.DialContext(k.ctx, "tcp", net.JoinHostPort("127.0.0.1", port))
	if err != nil {
		return false
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.mu.cut[port] || k.ctx.Err() != nil {
		_ = server.Close()
		return false
	}
	p.server, p.port = server, port
	return true
}

// keep registers a connection, so that Close closes it. It returns false if Close was called
// before.
func (k *Link) keep(p *passage) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.mu.conns[p] = true
	return k.ctx.Err() == nil
}

func (k *Link) drop(p *passage) {
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.mu.conns, p)
	p.close()
}
