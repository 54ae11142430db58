package meta

import (
	"fmt"
	"net"
	"regexp"
	"strconv"
	"strings"
)

// maxPeers bounds the addresses in SentinelPeers. Each node asks all of them several times a second.
const maxPeers = 16

var hostPattern = regexp.MustCompile(`^[A-Za-z0-9_.:-]{1,255}$`)

// Peers returns the addresses in SentinelPeers.
func (n *Namespace) Peers() []string {
	return strings.FieldsFunc(n.SentinelPeers, func(r rune) bool { return r == ',' || r == ' ' })
}

func (n *Namespace) validatePeers() error {
	peers := n.Peers()
	if len(peers) > maxPeers || len(peers) == 0 && n.SentinelPeers != "" {
		return fmt.Errorf("meta: namespace %s: %d sentinel peers: want 1 to %d", n.Name, len(peers), maxPeers)
	}
	for _, address := range peers {
		host, port, _ := net.SplitHostPort(address) // both are empty after an error
		if number, err := strconv.ParseUint(port, 10, 16); err != nil || number == 0 || !hostPattern.MatchString(host) {
			return fmt.Errorf("meta: namespace %s: sentinel peer %.80q: want HOST:HTTP of a node in another cluster, "+
				"as 10.2.0.1:12380", n.Name, address)
		}
	}
	return nil
}
