package client

import (
	"net"
	"strings"

	"github.com/zankv/zankv/cdc/base/direct"
)

// defaultPort is a node's gRPC port unless its configuration says another one.
const defaultPort = "12382"

// Addresses splits a comma-separated list of gRPC addresses. Hosts without a port get a node's default.
// A scheme such as https:// is dropped.
func Addresses(s string) []string {
	all := Split(s)
	for i := range all {
		address, _ := direct.HostPort(all[i])
		all[i] = withPort(address)
	}
	return all
}

// Split splits a comma-separated list.
func Split(s string) []string {
	var all []string
	for node := range strings.SplitSeq(s, ",") {
		if node = strings.TrimSpace(node); node != "" {
			all = append(all, node)
		}
	}
	return all
}

func withPort(node string) string {
	if _, _, err := net.SplitHostPort(node); err == nil || strings.Contains(node, "/") {
		return node
	}
	host := strings.Trim(node, "[]")
	if strings.Contains(host, ":") && net.ParseIP(host) == nil {
		return node // neither a host nor an IPv6 address
	}
	return net.JoinHostPort(host, defaultPort)
}
