package kafka

import (
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/segmentio/kafka-go/protocol/metadata"
)

// shunFor is how long a broker that has failed a request is asked only as a last resort.
const shunFor = 10 * time.Second

// brokers decides whom to ask the questions that any broker can answer. Its methods may be called from any goroutine.
type brokers struct {
	bootstrap []string // the URI's addresses

	mu struct {
		sync.Mutex
		cluster string               // Kafka's id of the cluster
		listed  []string             // the addresses in the latest metadata
		failed  map[string]time.Time // those whose last request has failed, and when
	}
}

// ordered returns all addresses. Those that have failed come last, so that the URI's get their turn even if
// many listed brokers have vanished.
func (b *brokers) ordered() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	all := slices.Clone(b.mu.listed)
	rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	for _, addr := range b.bootstrap {
		if !slices.Contains(all, addr) {
			all = append(all, addr)
		}
	}
	slices.SortStableFunc(all, func(x, y string) int { return b.mu.failed[x].Compare(b.mu.failed[y]) })
	return all
}

// besides returns a listed broker other than addr that hasn't just failed, or "".
func (b *brokers) besides(addr string) string {
	b.mu.Lock()
	defer b.mu.Unlock()
	others := slices.DeleteFunc(slices.Clone(b.mu.listed), func(other string) bool {
		return other == addr || time.Since(b.mu.failed[other]) < shunFor
	})
	if len(others) == 0 {
		return ""
	}
	return others[rand.IntN(len(others))]
}

// note records whether a broker has answered a request.
func (b *brokers) note(addr string, answered bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.mu.failed == nil {
		b.mu.failed = map[string]time.Time{}
	}
	if answered {
		delete(b.mu.failed, addr)
	} else {
		b.mu.failed[addr] = time.Now()
	}
}

// learn takes the brokers in an answer from addr. It returns false if a listed address has passed to another cluster.
// That one would deny our topics, and we would create them there. Only the URI's addresses may lead to a new cluster.
func (b *brokers) learn(addr string, m *metadata.Response) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if m.ClusterID != b.mu.cluster && !slices.Contains(b.bootstrap, addr) {
		return false
	}
	b.mu.cluster, b.mu.listed = m.ClusterID, nil
	for _, one := range m.Brokers {
		b.mu.listed = append(b.mu.listed, hostPort(one.Host, one.Port))
	}
	maps.DeleteFunc(b.mu.failed, func(addr string, _ time.Time) bool {
		return !slices.Contains(b.mu.listed, addr) && !slices.Contains(b.bootstrap, addr)
	})
	return true
}

func hostPort(host string, port int32) string {
	return net.JoinHostPort(host, strconv.Itoa(int(port)))
}
