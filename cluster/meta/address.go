package meta

import (
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
)

var hostName = regexp.MustCompile(`^\w[\w.-]{0,253}$`)

// ValidateHost returns an error unless s is a host name or an IP address, as a process registers it.
func ValidateHost(s string) error {
	if _, err := netip.ParseAddr(s); err != nil && !hostName.MatchString(s) {
		return fmt.Errorf("%.80q: want a host name or an IP address, without a scheme, brackets or a port", s)
	}
	return nil
}

// validateEndpoint returns an error unless s is a client address of etcd.
func validateEndpoint(s string) error {
	bare := strings.TrimSuffix(strings.TrimPrefix(strings.TrimPrefix(s, "http://"), "https://"), "/")
	_, port, err := net.SplitHostPort(bare)
	if n, bad := strconv.ParseUint(port, 10, 16); err != nil || bad != nil || n == 0 {
		return fmt.Errorf("etcd's address %.80q: want host:port, http://host:port or https://host:port", s)
	}
	return nil
}
