package secure

import (
	"cmp"
	"maps"
	"net"
	"net/http"
	"slices"
	"time"
)

// Remembered is how long a Report shows a client without TLS after its last connection has ended.
const Remembered = 5 * time.Minute

// mostRemembered bounds the number of those clients.
const mostRemembered = 1000

// Report is the state of TLS in one process, as GET /tls shows it.
type Report struct {
	Modes Modes `json:"modes"`
	// Certificate is nil if the process has none. It doesn't list its clients then.
	Certificate *Certificate  `json:"certificate"`
	Plain       []PlainClient `json:"without_tls,omitempty"`
	// Fallbacks maps the addresses to which the process has a connection in clear text to TLS's error.
	Fallbacks map[string]string `json:"fallbacks,omitempty"`
}

// Certificate describes the files in force. See Status for the fields.
type Certificate struct {
	Name             string    `json:"name"`
	Hosts            []string  `json:"hosts"`
	Issued           time.Time `json:"issued"`
	Expires          time.Time `json:"expires"`
	Authority        string    `json:"authority"`
	AuthorityExpires time.Time `json:"authority_expires"`
	Trusted          []string  `json:"trusted"`
	Problem          string    `json:"problem,omitempty"`
}

// PlainClient stands for the connections without TLS from one address, under one name, to one port.
type PlainClient struct {
	Address string `json:"address"`
	Name    string `json:"name,omitempty"`
	Kind    Port   `json:"kind"`
	Port    string `json:"port"`
	// Open counts its connections. Without any, Last is when the last one ended.
	Open int       `json:"open"`
	Last time.Time `json:"last,omitzero"`
}

func plainClient(c *Conn) PlainClient {
	p := PlainClient{Kind: c.listener.port}
	p.Address, _, _ = net.SplitHostPort(c.RemoteAddr().String())
	_, p.Port, _ = net.SplitHostPort(c.Conn.LocalAddr().String())
	if name := c.name.Load(); name != nil {
		p.Name = *name
	}
	return p
}

// rememberLocked notes the end of a connection without TLS. When the table is full, further clients share
// one entry for each port.
func (g *Gate) rememberLocked(c *Conn) {
	p := plainClient(c)
	if _, known := g.mu.past[p]; !known && len(g.mu.past) >= mostRemembered {
		p.Address, p.Name = "others", ""
	}
	g.mu.past[p] = time.Now()
}

// Certificate describes the files in force. It returns nil without keys.
func (g *Gate) Certificate() *Certificate {
	if g.opts.Keys == nil {
		return nil
	}
	l := g.opts.Keys.current.Load()
	c := &Certificate{
		Name: l.Self.Name, Hosts: slices.Clone(l.leaf().DNSNames), Issued: l.leaf().NotBefore, Expires: l.Expires,
		Authority: l.Authority, AuthorityExpires: l.AuthorityExpires, Trusted: l.Trusted,
	}
	for _, ip := range l.leaf().IPAddresses {
		c.Hosts = append(c.Hosts, ip.String())
	}
	if l.Problem != nil {
		c.Problem = l.Problem.Error()
	}
	return c
}

// Report returns the state of TLS in the process.
func (g *Gate) Report() Report {
	r := Report{Modes: g.opts.Modes(), Certificate: g.Certificate(), Fallbacks: map[string]string{}}
	open := map[PlainClient]int{}
	g.mu.Lock()
	clients := maps.Clone(g.mu.past)
	for c, t := range g.mu.accepted {
		if t == nil {
			open[plainClient(c)]++
		}
	}
	for d, t := range g.mu.dialed {
		if t == nil {
			r.Fallbacks[d.address] = d.failure.Error()
		}
	}
	g.mu.Unlock()
	for p := range open {
		clients[p] = time.Time{}
	}
	for p, last := range clients {
		p.Open, p.Last = open[p], last
		r.Plain = append(r.Plain, p)
	}
	slices.SortFunc(r.Plain, func(a, b PlainClient) int {
		return cmp.Or(cmp.Compare(a.Address, b.Address), cmp.Compare(a.Port, b.Port), cmp.Compare(a.Name, b.Name))
	})
	return r
}

// Labeled returns a handler that gives each connection without TLS the name of its user agent.
func (g *Gate) Labeled(next http.Handler) http.Handler {
	if g.opts.Keys == nil {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		local, _ := r.Context().Value(http.LocalAddrContextKey).(net.Addr)
		Label(local, r.UserAgent())
		next.ServeHTTP(w, r)
	})
}
