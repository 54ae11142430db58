package sentinel

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cluster/datanode/config"
)

// Each machine has a network namespace of its own, so these ports are free.
const redisPort, sentinelPort = 6379, 26379

// machines are three servers, each on a host of a network. The clients run at its switch.
type machines struct {
	network *processes.Network
	servers []*processes.Process
	connect []string // the variables that tell the programs how to connect
	// prepareStop does what an operator does before a planned stop.
	prepareStop func(ctx context.Context, machine int) error
	// ready returns nil if all servers are in service, so that one may fail.
	ready func(context.Context) error
	// primary returns an address that serves the current data.
	primary func(context.Context) (string, error)
}

func (m *machines) address(machine, port int) string {
	return net.JoinHostPort(m.network.Address(machine), strconv.Itoa(port))
}

// startZanKV starts a node on each machine, and leaves connect to the caller.
func (m *machines) startZanKV(t *testing.T) *processes.Cluster {
	c := startClusterWith(t, processes.Options{
		Network:   m.network,
		Configure: func(_ int, c *config.Config) { c.NamespacePorts["default"] = redisPort },
	})
	for _, n := range c.Nodes {
		m.servers = append(m.servers, n.Process)
	}
	m.prepareStop = func(ctx context.Context, machine int) error {
		var info struct {
			ID int `json:"node_id"`
		}
		if err := processes.GetJSON(ctx, c.Nodes[machine].HTTP(), "/info", &info); err != nil {
			return err
		}
		_, err := processes.Output(ctx, c.Driver, "ctl", "node", "safe-to-stop", strconv.Itoa(info.ID), "--wait",
			"--driver", c.Drivers[0].Address)
		return err
	}
	m.ready = func(ctx context.Context) error {
		_, err := agreedMaster(ctx, c)
		for _, n := range c.Nodes {
			err = errors.Join(err, processes.GetJSON(ctx, n.HTTP(), "/node/allready", nil))
		}
		return err
	}
	m.primary = func(context.Context) (string, error) { return m.address(0, redisPort), nil }
	return c
}

func (m *machines) startBehindHAProxy(t *testing.T) {
	m.connect = []string{"ADDRESS=" + startHAProxy(t, m.startZanKV(t))}
}

func (m *machines) startWithSentinel(t *testing.T) {
	m.connect = []string{"SENTINELS=" + strings.Join(m.startZanKV(t).Sentinels(), ",")}
}

// startWithName gives one name the addresses of all nodes. The mount is private to this process and its children:
// see processes.Apart.
func (m *machines) startWithName(t *testing.T) {
	const name = "zankv.test"
	hosts, file := "127.0.0.1 localhost\n", filepath.Join(t.TempDir(), "hosts")
	for _, n := range m.startZanKV(t).Nodes {
		hosts += n.Config.BroadcastAddr + " " + name + "\n"
	}
	must(t, file, os.WriteFile(file, []byte(hosts), 0o600))
	must(t, "mount the hosts file", syscall.Mount(file, "/etc/hosts", "", syscall.MS_BIND, ""))
	m.connect = []string{fmt.Sprint("ADDRESS=", name, ":", redisPort), "RESOLV_MULTI=on"} // else glibc returns one address
}

// startRedis starts a master and two replicas, and a Sentinel beside each. The Sentinels wait for a silent master as
// long as ZanKV's do. With their default of 30 s, they would sit out every fault.
func (m *machines) startRedis(t *testing.T) {
	start := func(machine int, settings string, args ...string) *processes.Process {
		file := filepath.Join(t.TempDir(), "redis.conf") // Sentinel's changes go there, and outlast a restart
		settings += "protected-mode no\ndir " + filepath.Dir(file) + "\n"
		must(t, file, os.WriteFile(file, []byte(settings), 0o600))
		name := fmt.Sprint("redis", machine, args)
		p := processes.New(name, file+".log", "redis-server", append([]string{file}, args...)...)
		p.Wrapper = m.network.Inside(machine)
		keepRunning(t, p)
		return p
	}
	first := fmt.Sprint(m.network.Address(0), " ", redisPort)
	var addresses []string
	var sentinels []*redis.SentinelClient
	for i, role := range []string{"", "replicaof " + first, "replicaof " + first} {
		m.servers = append(m.servers, start(i, role+"\nappendonly yes\n"))
		start(i, "sentinel monitor default "+first+" 2\nsentinel down-after-milliseconds default 2000\n"+
			"sentinel failover-timeout default 10000\n", "--sentinel")
		addresses = append(addresses, m.address(i, sentinelPort))
		sentinels = append(sentinels, redis.NewSentinelClient(&redis.Options{Addr: addresses[i]}))
		t.Cleanup(func() { _ = sentinels[i].Close() })
	}
	m.connect = []string{"SENTINELS=" + strings.Join(addresses, ",")}
	m.primary = func(ctx context.Context) (string, error) { return agreedMasterAt(ctx, addresses) }
	// On SIGTERM, a master waits for its replicas. SENTINEL FAILOVER doesn't, and would lose writes.
	m.prepareStop = func(context.Context, int) error { return nil }
	m.ready = func(ctx context.Context) error {
		master, err := m.primary(ctx)
		if err != nil {
			return err
		}
		if info, err := request(master, "INFO", "replication"); strings.Count(info, "state=online") != 2 {
			return errors.Join(err, fmt.Errorf("the master lacks a replica: %s", info))
		}
		for _, s := range sentinels {
			err = errors.Join(err, s.CkQuorum(ctx, "default").Err(), knowsBothReplicas(ctx, s))
		}
		return err
	}
}

func knowsBothReplicas(ctx context.Context, s *redis.SentinelClient) error {
	replicas, err := s.Replicas(ctx, "default").Result()
	unfit := func(r map[string]string) bool { return r["flags"] != "slave" || r["master-link-status"] != "ok" }
	if err == nil && (len(replicas) != 2 || slices.ContainsFunc(replicas, unfit)) {
		err = fmt.Errorf("a Sentinel knows the replicas %v", replicas)
	}
	return err
}

// connections returns the number of clients' connections to each machine.
func (m *machines) connections(t *testing.T) (counts []int) {
	for i := range m.servers {
		out, err := processes.Output(bounded(t), "ss", "-Htn", "state", "established", "dst", m.address(i, redisPort))
		must(t, "the connections", err)
		counts = append(counts, strings.Count(out, "\n"))
	}
	return counts
}

func (m *machines) restart(ctx context.Context, machine int) error {
	if err := m.prepareStop(ctx, machine); err != nil {
		return err
	}
	return errors.Join(m.servers[machine].Stop(ctx), m.servers[machine].Start())
}

func (m *machines) kill(ctx context.Context, machine int) error {
	m.servers[machine].Kill()
	return errors.Join(wait.For(ctx, outage), m.servers[machine].Start())
}

func (m *machines) freeze(ctx context.Context, machine int) error {
	m.servers[machine].Signal(syscall.SIGSTOP)
	defer m.servers[machine].Signal(syscall.SIGCONT)
	return wait.For(ctx, outage)
}

func (m *machines) unplug(ctx context.Context, machine int) error {
	return errors.Join(m.network.Cut(machine), wait.For(ctx, outage), m.network.Heal(machine))
}
