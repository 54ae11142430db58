package demo

import (
	"errors"
	"net"
	"strconv"
)

// The ports of node 0 of zankv local, to which a site adds its offset.
const (
	etcdPort, raftPort, httpPort, redisPort, grpcPort = 2379, 12379, 12380, 12381, 12382
	namespacePort, clusterPort, driverPort            = 16379, 17379, 18001
	sentinelPort                                      = 26379
)

const (
	nodesOfSite, nodeStep = 3, 10
	// The offsets below firstOffset are left to make run and the manual's clusters.
	firstOffset, lastOffset, offsetStep = 300, 900, 100
)

// site is a data centre: one zankv local.
type site struct {
	id     string
	offset int
}

func (s *site) port(base int) int { return base + s.offset }

func (s *site) address(base int) string { return loopback(s.port(base)) }

func (s *site) nodes() string { return s.address(grpcPort) }

func (s *site) console() string { return "http://" + s.address(driverPort) + "/" }

func loopback(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }

// freeSites returns two sites whose ports are free.
func freeSites() (a, b *site, err error) {
	var found []*site
	for offset := firstOffset; offset <= lastOffset && len(found) < 2; offset += offsetStep {
		if s := (&site{id: []string{"dc-a", "dc-b"}[len(found)], offset: offset}); s.free() {
			found = append(found, s)
		}
	}
	if len(found) < 2 {
		return nil, nil, errors.New("demo: the ports for two clusters are in use: stop other demos and local clusters")
	}
	return found[0], found[1], nil
}

func (s *site) free() bool {
	ports := []int{s.port(etcdPort), s.port(driverPort)}
	for node := range nodesOfSite {
		for _, base := range []int{raftPort, httpPort, redisPort, grpcPort, namespacePort, clusterPort, sentinelPort} {
			ports = append(ports, s.port(base)+node*nodeStep)
		}
	}
	for _, port := range ports {
		ln, err := net.Listen("tcp", loopback(port))
		if err != nil || ln.Close() != nil {
			return false
		}
	}
	return true
}
