package virtual

import (
	"net"

	"github.com/zankv/zankv/cdc/base/direct"
	"github.com/zankv/zankv/cdc/base/testkit/memnet"
)

// machine is a host of a network in memory. The zero value is this machine, with its loopback interface.
type machine struct{ host *memnet.Host }

func (m machine) neighbour() machine {
	if m.host == nil {
		return m
	}
	return machine{m.host.Neighbour()}
}

func (m machine) listen(address string) (net.Listener, error) {
	if m.host == nil {
		return net.Listen("tcp", address)
	}
	return m.host.Listen(address)
}

// dialer returns nil for TCP.
func (m machine) dialer() direct.Dial {
	if m.host == nil {
		return nil
	}
	return m.host.Dial
}
