package configfile

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
)

// Addresses is a list of host:port, http://host:port or https://host:port. In JSON it is a string
// with commas or an array.
type Addresses []string

// UnmarshalJSON accepts both forms.
func (a *Addresses) UnmarshalJSON(b []byte) error {
	var list []string
	if bytes.HasPrefix(b, []byte(`"`)) {
		var s string
		if err := json.Unmarshal(b, &s); err != nil {
			return err
		}
		list = strings.Split(s, ",")
	} else if err := json.Unmarshal(b, &list); err != nil {
		return err
	}
	*a = nil
	for _, s := range list {
		if s = strings.TrimSpace(s); s != "" {
			*a = append(*a, s)
		}
	}
	return nil
}

// Allowed returns the networks of the key allow. It is nil if the configuration doesn't say who is allowed.
func Allowed(allow Addresses) ([]netip.Prefix, error) {
	if len(allow) == 0 {
		return nil, nil
	}
	if slices.Equal(allow, Addresses{"none"}) {
		return []netip.Prefix{}, nil
	}
	if slices.Equal(allow, Addresses{"all"}) {
		return []netip.Prefix{netip.MustParsePrefix("0.0.0.0/0"), netip.MustParsePrefix("::/0")}, nil
	}
	var networks []netip.Prefix
	for _, text := range allow {
		network, err := netip.ParsePrefix(text)
		if ip, wrong := netip.ParseAddr(text); wrong == nil {
			network, err = netip.PrefixFrom(ip, ip.BitLen()), nil
		}
		if err != nil {
			return nil, fmt.Errorf(
				`allow: %q: want an address as 10.1.0.5 or a network as 10.1.0.0/16, or "all" or "none" alone`, text)
		}
		networks = append(networks, network.Masked())
	}
	return networks, nil
}

// OneAddress returns the value of broadcast_address or broadcast_addr, which are two names of one key.
func OneAddress(a, b string) (string, error) {
	if a != "" && b != "" && a != b {
		return "", errors.New("broadcast_address and broadcast_addr differ: they are the same key, so remove one")
	}
	return cmp.Or(a, b), nil
}

// CheckReachable returns an error for a broadcast address that stands for all addresses.
func CheckReachable(host string) error {
	if net.ParseIP(host).IsUnspecified() {
		return fmt.Errorf("broadcast_address %s leads every other process to its own machine: "+
			"give the address by which they reach this one", host)
	}
	return nil
}

// AddressOf returns the first address of a network interface.
func AddressOf(broadcastInterface string) (string, error) {
	i, err := net.InterfaceByName(broadcastInterface)
	if err != nil && broadcastInterface == "lo0" { // the original's files have macOS's name for loopback
		i, err = net.InterfaceByName("lo")
	}
	if err != nil {
		return "", fmt.Errorf("config: broadcast_interface %s: %w", broadcastInterface, err)
	}
	addrs, err := i.Addrs()
	if err != nil {
		return "", fmt.Errorf("config: broadcast_interface %s: %w", broadcastInterface, err)
	}
	for _, a := range addrs {
		if ip, ok := a.(*net.IPNet); ok && !ip.IP.IsLinkLocalUnicast() {
			return ip.IP.String(), nil
		}
	}
	return "", fmt.Errorf("config: broadcast_interface %s has no address: give the address itself", broadcastInterface)
}
