// Package hostnames remembers the addresses of the processes that registered under a host name.
//
// Invariants:
//
//  1. An incoming connection never waits for a lookup.
//  2. A name that doesn't resolve keeps its last addresses. A name that resolves has only its new ones.
//  3. A kept address proves membership only while its process is live. Kubernetes withdraws the name of a
//     deleted pod, and gives its address to any other pod.
package hostnames

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/base/wakeup"
)

const (
	// Two rounds of lookups are minPause apart if an unknown address has connected, and else maxPause.
	minPause = time.Second
	maxPause = 10 * time.Second
	// lookUpWithin leaves time for a second name server: resolvers wait five seconds for the first.
	lookUpWithin  = 8 * time.Second
	lookupsAtOnce = 64
)

// Host is the name or address under which a process registered. Live says that it holds its lease in etcd.
type Host struct {
	Name string
	Live bool
}

// Resolver is the part of net.Resolver that a Book needs.
type Resolver interface {
	LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error)
}

// Book knows the addresses of a cluster's hosts. Its methods may be called from any goroutine.
type Book struct {
	hosts    func() []Host
	resolver Resolver
	wake     chan struct{}
	entries  atomic.Pointer[map[string]entry] // by name; only Run replaces the map
}

type entry struct {
	addresses []netip.Addr
	failed    bool // the last lookup has failed, so the addresses are older
}

// New returns a book that knows no name until Run. A nil resolver means the system's.
func New(hosts func() []Host, resolver Resolver) *Book {
	if resolver == nil {
		resolver = net.DefaultResolver
	}
	b := &Book{hosts: hosts, resolver: resolver, wake: make(chan struct{}, 1)}
	b.entries.Store(new(map[string]entry))
	return b
}

func (b *Book) entry(name string) entry { return (*b.entries.Load())[name] }

// Has reports whether an address belongs to a host. If not, the names are looked up again, so that the next
// attempt of a new or moved process succeeds.
func (b *Book) Has(ip netip.Addr) bool {
	found := slices.ContainsFunc(b.hosts(), func(h Host) bool {
		if at, err := netip.ParseAddr(h.Name); err == nil {
			return at.Unmap() == ip
		}
		e := b.entry(h.Name)
		return slices.Contains(e.addresses, ip) && (h.Live || !e.failed)
	})
	if !found {
		wakeup.Send(b.wake)
	}
	return found
}

// Unresolved returns the sorted names of live processes whose last lookup has failed.
func (b *Book) Unresolved() (names []string) {
	for _, h := range b.hosts() {
		if h.Live && b.entry(h.Name).failed {
			names = append(names, h.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Dial returns a dialer that uses a name's last addresses while it doesn't resolve. A nil below means TCP.
func (b *Book) Dial(below direct.Dial) direct.Dial {
	if below == nil {
		below = direct.TCP
	}
	return func(ctx context.Context, address string) (conn net.Conn, err error) {
		host, port, _ := net.SplitHostPort(address) // below refuses a malformed address
		e := b.entry(host)
		if !e.failed || len(e.addresses) == 0 { // otherwise a silent name server would use up the caller's time
			conn, err = below(ctx, address)
			if _, unresolved := errors.AsType[*net.DNSError](err); !unresolved {
				return conn, err
			}
		}
		wakeup.Send(b.wake)
		for _, ip := range e.addresses {
			if conn, err = below(ctx, net.JoinHostPort(ip.String(), port)); err == nil {
				break
			}
		}
		return conn, err
	}
}

// Run keeps the addresses up to date until ctx ends. Then it returns nil.
func (b *Book) Run(ctx context.Context) error {
	for {
		b.lookUpAll(ctx)
		if wait.For(ctx, minPause) != nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return nil
		case <-b.wake:
		case <-time.After(maxPause - minPause):
		}
	}
}

func (b *Book) lookUpAll(ctx context.Context) {
	names, entries := map[string]bool{}, map[string]entry{}
	for _, h := range b.hosts() {
		if _, err := netip.ParseAddr(h.Name); err != nil && h.Name != "" {
			names[h.Name] = true
		}
	}
	var mu sync.Mutex
	var group errgroup.Group
	group.SetLimit(lookupsAtOnce)
	for name := range names {
		group.Go(func() error {
			e := b.lookUp(ctx, name)
			mu.Lock()
			defer mu.Unlock()
			entries[name] = e
			return nil
		})
	}
	_ = group.Wait() // the entries have the failures
	b.entries.Store(&entries)
}

func (b *Book) lookUp(ctx context.Context, name string) (e entry) {
	ctx, cancel := context.WithTimeout(ctx, lookUpWithin)
	defer cancel()
	found, err := b.resolver.LookupNetIP(ctx, "ip", name)
	if err != nil {
		return entry{addresses: b.entry(name).addresses, failed: true}
	}
	for _, ip := range found {
		e.addresses = append(e.addresses, ip.Unmap())
	}
	return e
}
