package direct

import (
	"fmt"
	"net"
	"net/netip"
	"strings"
)

// place is a set of addresses: a network, a host, or one port of a host. The zero place is empty.
type place struct {
	network    netip.Prefix
	host, port string
}

func parsePlace(text string) (place, error) {
	if network, err := netip.ParsePrefix(text); err == nil {
		return place{network: network.Masked()}, nil
	}
	host, port, err := net.SplitHostPort(text)
	if err != nil {
		host = strings.Trim(text, "[]")
	}
	if host == "" || strings.Contains(text, "/") {
		return place{}, fmt.Errorf("%q: want HOST, HOST:PORT, or a network such as 10.1.0.0/16", text)
	}
	return place{host: strings.ToLower(host), port: port}, nil
}

// fit returns 0 if the place doesn't have an address, and otherwise more for a smaller place.
func (p place) fit(address string) int {
	const wholeAddress = 129
	host, port, _ := net.SplitHostPort(address)
	if ip, err := netip.ParseAddr(host); err == nil && p.network.Contains(ip) {
		return 1 + p.network.Bits()
	}
	switch {
	case p.host == "" || !strings.EqualFold(p.host, host):
		return 0
	case p.port == "":
		return wholeAddress + 1
	case p.port == port:
		return wholeAddress + 2
	}
	return 0
}

// narrowest returns the smallest place that has an address, or the zero place.
func narrowest(all []place, address string) (best place) {
	for _, p := range all {
		if p.fit(address) > best.fit(address) {
			best = p
		}
	}
	return best
}

// HostPort returns an address without its scheme, and whether that asks for TLS.
func HostPort(address string) (_ string, tls bool) {
	scheme, rest, ok := strings.Cut(address, "://")
	if !ok || scheme != "http" && scheme != "https" && scheme != "redis" && scheme != "rediss" {
		return address, false
	}
	return strings.TrimSuffix(rest, "/"), scheme == "https" || scheme == "rediss"
}
