package source

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cli/internal/failure"
)

// Shard is a master with its replicas.
type Shard struct {
	Name  string `json:"name"`
	Slots string `json:"slots,omitempty"` // see ParseSlots
	// Addresses are those of the servers that were seen, beginning with the last known master.
	Addresses []string `json:"addresses"`
}

// mostAddresses bounds Shard.Addresses.
const mostAddresses = 16

// Discover returns the shards of the source, and the state of the configured server.
func Discover(ctx context.Context, config *Config) ([]Shard, Info, error) {
	ctx, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	c := config.Client(config.Address, 0)
	defer c.Close()
	info, err := AskInfo(ctx, c, "default")
	switch {
	case err != nil:
		return nil, nil, err
	case !info.AtLeast(6, 2) || info["role"] == "":
		return nil, nil, failure.New(failure.Refused, "name a server of Redis 6.2 or later, or of Valkey",
			"%s is no source for an import: it reports %s, with the role %q", config.Address, info.Product(), info["role"])
	case info["cluster_enabled"] != "1":
		return []Shard{{Name: "master", Addresses: []string{config.Address}}}, info, nil
	}
	nodes, err := askNodes(ctx, c)
	if err != nil {
		return nil, nil, err
	}
	shards, err := shardsOf(nodes)
	return shards, info, err
}

// Master keeps track of the server that leads a shard. Any goroutine may call its methods.
type Master struct {
	config *Config
	mu     struct {
		sync.Mutex
		shard   Shard
		clients map[string]*redis.Client
	}
}

// NewMaster returns a Master that has asked nobody yet. The caller must close it.
func NewMaster(config *Config, s Shard) *Master {
	m := &Master{config: config}
	m.mu.shard, m.mu.clients = s, map[string]*redis.Client{}
	return m
}

// Close closes the connections.
func (m *Master) Close() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, c := range m.mu.clients {
		_ = c.Close()
	}
}

// Shard returns what is known of the shard. The caller must not change the addresses.
func (m *Master) Shard() Shard {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.mu.shard
}

// Address returns the address of the last known master.
func (m *Master) Address() string { return m.Shard().Addresses[0] }

// Learn adds addresses at which to look for the master.
func (m *Master) Learn(addresses ...string) { m.remember("", addresses) }

// remember puts a master, unless it is "", and other addresses before those that were seen earlier.
func (m *Master) remember(master string, others []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	all := []string{cmp.Or(master, m.mu.shard.Addresses[0])}
	for _, address := range slices.Concat(others, m.mu.shard.Addresses) {
		if len(all) < mostAddresses && !slices.Contains(all, address) {
			all = append(all, address)
		}
	}
	m.mu.shard.Addresses = all
}

func (m *Master) client(address string) *redis.Client {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.clients[address] == nil {
		m.mu.clients[address] = m.config.Client(address, 0)
	}
	return m.mu.clients[address]
}

// Look returns the state of the last known master, and notes its replicas.
func (m *Master) Look(ctx context.Context) (Info, error) {
	info, err := m.lookAt(ctx, m.Address())
	if err == nil {
		m.Learn(info.replicas()...)
	}
	return info, err
}

// lookAt returns a server's state. For a master with other slots, it also returns SlotsMoved.
func (m *Master) lookAt(ctx context.Context, address string) (Info, error) {
	ctx, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	c, slots := m.client(address), m.Shard().Slots
	info, err := AskInfo(ctx, c, "default")
	if err != nil || slots == "" {
		return info, err
	}
	nodes, err := askNodes(ctx, c)
	if slices.ContainsFunc(nodes, func(n clusterNode) bool { return n.myself && n.master && n.slots != slots }) {
		err = SlotsMoved(address)
	}
	return info, err
}

// Locate finds the shard's master, and prefers one that continues the stream with an id. Otherwise it takes
// only a server that the user or the cluster has named. A former replica may have restarted empty.
func (m *Master) Locate(ctx context.Context, id string) (Info, error) {
	shard := m.Shard()
	queue := slices.Clone(shard.Addresses)
	if shard.Slots == "" && !slices.Contains(queue, m.config.Address) {
		queue = append(queue, m.config.Address)
	}
	seen := map[string]Info{}
	var first error
	for i := 0; i < len(queue) && i < 2*mostAddresses; i++ {
		info, err := m.lookAt(ctx, queue[i])
		switch {
		case info.IsMaster() && info.Knows(id):
			m.remember(queue[i], info.replicas())
			return info, err
		case err != nil:
			first = cmp.Or(first, err)
			continue
		case !info.IsMaster() && !slices.Contains(queue, info.Master()):
			queue = append(queue, info.Master())
		}
		seen[queue[i]] = info
	}
	if address := m.named(shard, queue, seen); address != "" {
		m.remember(address, seen[address].replicas())
		return seen[address], nil
	}
	return nil, cmp.Or(first, explain(shard.Addresses[0], errors.New("neither it nor its replicas are a master")))
}

// named returns the master that has the shard's slots, or that the configured server follows. It returns "" if
// none was seen.
func (m *Master) named(shard Shard, addresses []string, seen map[string]Info) string {
	if shard.Slots != "" {
		if i := slices.IndexFunc(addresses, func(address string) bool { return seen[address].IsMaster() }); i >= 0 {
			return addresses[i]
		}
		return ""
	}
	address := m.config.Address
	for range len(seen) {
		if seen[address].IsMaster() {
			return address
		}
		address = seen[address].Master()
	}
	return ""
}
