package local

import (
	"cmp"
	"fmt"
	"net"
	"strconv"
	"strings"

	"github.com/zankv/zankv/cluster/datanode/config"
)

const loopback = "127.0.0.1"

// resolveHosts sets the allowed networks, the address to listen on and the advertised host. The nodes reach
// each other under the advertised host, so it must lead to their ports.
func (c *Cluster) resolveHosts() (err error) {
	access := config.AccessConfig{Allow: strings.Fields(strings.ReplaceAll(c.opts.Allow, ",", " "))}
	if c.allow, err = access.Allowed(); err != nil {
		return err
	}
	host, err := net.ResolveIPAddr("ip", cmp.Or(c.opts.Host, loopback))
	if err != nil {
		return fmt.Errorf("the host to listen on: %w", err)
	}
	c.host, c.advertised = host.IP, cmp.Or(c.opts.Advertise, c.opts.Host, loopback)
	if c.opts.Advertise == "" {
		if c.host.IsUnspecified() {
			c.advertised = loopback
		}
		return nil
	}
	probe, err := net.Listen("tcp", net.JoinHostPort(c.advertised, "0"))
	if err != nil {
		return fmt.Errorf("advertised host %s: want an address or a name of this machine: %w", c.advertised, err)
	}
	defer probe.Close()
	if ip := probe.Addr().(*net.TCPAddr).IP; ip.IsUnspecified() || !c.host.IsUnspecified() && !ip.Equal(c.host) {
		return fmt.Errorf("advertised host %s: want one address at which the cluster listens; it listens on %s",
			c.advertised, c.host)
	}
	return nil
}

// open listens on a port, and returns the address under which clients reach it.
func (c *Cluster) open(port int) (net.Listener, string, error) {
	ln, err := net.Listen("tcp", net.JoinHostPort(c.host.String(), strconv.Itoa(port)))
	if err != nil {
		return nil, "", err
	}
	return ln, net.JoinHostPort(c.advertised, strconv.Itoa(ln.Addr().(*net.TCPAddr).Port)), nil
}

// Exposed reports whether the cluster listens on more than loopback.
func (c *Cluster) Exposed() bool { return !c.host.IsLoopback() }
