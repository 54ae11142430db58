package hostnames

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"testing"
)

type zone map[string][]netip.Addr

func (z zone) LookupNetIP(_ context.Context, _, host string) ([]netip.Addr, error) {
	if z[host] == nil {
		return nil, &net.DNSError{Name: host, IsNotFound: true}
	}
	return z[host], nil
}

func TestWithdrawnName(t *testing.T) {
	ip := netip.MustParseAddr("10.0.0.1")
	z, hosts := zone{"kv1": {ip}}, []Host{{"kv1", true}}
	b := New(func() []Host { return hosts }, z)
	b.lookUpAll(t.Context())
	clear(z)
	// The first dial notices the failure itself. The second knows it from the lookup.
	for _, want := range [][]string{{"kv1:7", "10.0.0.1:7"}, {"10.0.0.1:7"}} {
		var dialed []string
		_, _ = b.Dial(func(_ context.Context, address string) (net.Conn, error) {
			dialed = append(dialed, address)
			return nil, &net.OpError{Err: &net.DNSError{}}
		})(t.Context(), "kv1:7")
		if !slices.Equal(dialed, want) {
			t.Errorf("dialed %v, want %v", dialed, want)
		}
		b.lookUpAll(t.Context())
	}
	for _, live := range []bool{true, false} {
		if hosts[0].Live = live; b.Has(ip) != live || slices.Contains(b.Unresolved(), "kv1") != live {
			t.Errorf("live is %t: a member: %t, unresolved: %v", live, b.Has(ip), b.Unresolved())
		}
	}
}
