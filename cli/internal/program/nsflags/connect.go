package nsflags

import (
	"fmt"
	"net"
	"strconv"

	"github.com/zankv/zankv/cdc/base/shell"
	"github.com/zankv/zankv/cluster/meta"
)

// OwnAddress returns the address of a port that serves only the namespace, or "" if no node has one.
func OwnAddress(namespace string, nodes []*meta.NodeView) string {
	for _, n := range nodes {
		if port := n.NamespacePorts[namespace]; port != 0 && n.Role == "" {
			return net.JoinHostPort(n.BroadcastAddr, strconv.Itoa(port))
		}
	}
	return ""
}

// HowToConnect tells how Redis clients reach a new namespace. tls says that this command uses TLS.
func HowToConnect(ns *meta.Namespace, nodes []*meta.NodeView, tls bool) string {
	command := func(host, port string) string {
		line := shell.Command("redis-cli", "-h", host, "-p", port)
		if tls {
			line += " --tls --cacert CA_FILE"
		}
		return line
	}
	if host, port, err := net.SplitHostPort(OwnAddress(ns.Name, nodes)); err == nil {
		line := command(host, port)
		if ns.Password != "" {
			line += " --askpass"
		}
		return "Redis clients connect to the namespace's own port:\n  " + line + "\n"
	}
	for _, n := range nodes {
		if n.Role != "" {
			continue
		}
		password := "--askpass"
		if ns.Password == "" {
			password = "--pass any"
		}
		return fmt.Sprintf("Redis clients connect to any node, with the namespace as their user name:\n"+
			"  %s --user %s %s\nFor a port of its own, add the namespace to namespace_ports in the nodes' files.\n",
			command(n.BroadcastAddr, strconv.Itoa(n.RedisPort)), ns.Name, password)
	}
	return ""
}
