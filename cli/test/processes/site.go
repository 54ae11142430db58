package processes

import "fmt"

// Site is a data centre: a host of a Network that has a route to the switch and to nothing else.
type Site struct {
	Address string
	// Wrapper makes a process run there; see Process.Wrapper.
	Wrapper []string
}

// Site takes from a host its routes to all other hosts. Heal brings them back.
func (n *Network) Site(host int) (*Site, error) {
	h := n.hosts[host]
	for _, line := range []string{"route del " + Subnet, fmt.Sprintf("route add %s dev eth0 src %s", Home, h.address)} {
		if err := h.ip(line); err != nil {
			return nil, err
		}
	}
	return &Site{Address: h.address, Wrapper: h.wrapper()}, nil
}
