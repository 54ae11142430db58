package processes

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/freeport"
	"github.com/zankv/zankv/cluster/configfile"
	"github.com/zankv/zankv/cluster/datanode/config"
)

// Options describe the cluster to run.
type Options struct {
	Binaries
	Dir                         string
	Nodes, Partitions, Replicas int
	Namespace                   string
	// ClusterID is the cluster's id; "robust" if empty.
	ClusterID string
	// NamespaceFlags are more flags for zankv namespace create, for Namespace.
	NamespaceFlags []string
	// Env returns variables to add to a node's environment. It may be nil.
	Env func(node int) []string
	// Further are more namespaces that get ports on each node, for CreateNamespace.
	Further []string
	// Configure changes a node's configuration before its first start. With nil, all settings have
	// their defaults.
	Configure Configure
	// Wrap returns the words to put before a node's command line; see Process.Wrapper. It may be
	// nil.
	Wrap func(node int) []string
	// Network has a host for each node. Everything else runs at its switch. With nil, all are on
	// 127.0.0.1.
	Network *Network
	// Site runs etcd and all nodes, instead of a Network. It may be nil.
	Site *Site
	// Drivers is the number of placement drivers.
	Drivers int
	// Sentinel gives each node a Sentinel port for Namespace.
	Sentinel bool
}

// Configure changes a node's configuration.
type Configure func(node int, c *config.Config)

// Cluster is an etcd server, some nodes and placement drivers, on free ports.
type Cluster struct {
	Options
	Etcd    *Process
	Nodes   []*Node
	Drivers []*Driver
	etcd    string // its address
	added   int    // nodes so far
}

// Node is a data node's process.
type Node struct {
	*Process
	Number int // counts the nodes of a cluster, and the hosts of its network
	Config config.Config
	file   string // the configuration file
}

// defaultID is the default of Options.ClusterID.
const defaultID = "robust"

const loopback = "127.0.0.1"

func local(port int) string { return address(loopback, port) }

func address(host string, port int) string { return net.JoinHostPort(host, strconv.Itoa(port)) }

// home returns the host of all processes but the data nodes.
func (o *Options) home() string {
	if o.Network != nil {
		return Home
	}
	if o.Site != nil {
		return o.Site.Address
	}
	return loopback
}

func (n *Node) at(port int) string { return address(n.Config.BroadcastAddr, port) }

// Redis returns the address of the shared Redis port.
func (n *Node) Redis() string { return n.at(n.Config.RedisPort) }

// Bound returns the address of a namespace's own port.
func (n *Node) Bound(namespace string) string { return n.at(n.Config.NamespacePorts[namespace]) }

// Cluster returns the address of a namespace's cluster port.
func (n *Node) Cluster(namespace string) string { return n.at(n.Config.ClusterPorts[namespace]) }

// Sentinel returns the address of a namespace's Sentinel port.
func (n *Node) Sentinel(namespace string) string { return n.at(n.Config.SentinelPorts[namespace]) }

// HTTP returns the address of the HTTP API.
func (n *Node) HTTP() string { return n.at(n.Config.HTTPPort) }

// GRPC returns the address of the feed.
func (n *Node) GRPC() string { return n.at(n.Config.GRPCPort) }

// portsPerNode counts the ports for redis, http, grpc and raft.
const portsPerNode = 4

// portsPerNamespace counts a namespace's own port and its cluster port.
const portsPerNamespace = 2

// ports returns the number of ports that a node needs.
func (o *Options) ports() int {
	n := portsPerNode + portsPerNamespace*(1+len(o.Further))
	if o.Sentinel {
		n++
	}
	return n
}

// Start starts the processes, creates the namespace, and returns when all nodes answer. On an error
// it leaves no process running.
func Start(ctx context.Context, o Options) (*Cluster, error) {
	if err := seeSources(); err != nil {
		return nil, err
	}
	c, err := prepare(o)
	if err != nil {
		return nil, err
	}
	if err := c.bringUp(ctx); err != nil {
		err = fmt.Errorf("%w\n%s", err, c.Logs())
		c.Kill()
		return nil, err
	}
	return c, nil
}

func prepare(o Options) (*Cluster, error) {
	o.ClusterID = cmp.Or(o.ClusterID, defaultID)
	ports, err := freeport.Find(1 + o.Drivers)
	if err != nil {
		return nil, err
	}
	c := &Cluster{Options: o, etcd: address(o.home(), ports[0])}
	c.Etcd = New("etcd", filepath.Join(o.Dir, "etcd.log"), o.Zankv,
		"etcd", "--data-dir", filepath.Join(o.Dir, "etcd"), "--host", o.home(), "--client-port", strconv.Itoa(ports[0]))
	c.Etcd.env = []string{"GORACE=exitcode=0"} // see Alarms
	if o.Site != nil {
		c.Etcd.Wrapper = o.Site.Wrapper
	}
	for range o.Nodes {
		if _, err := c.AddNode(); err != nil {
			return nil, err
		}
	}
	for i, port := range ports[1:] {
		c.Drivers = append(c.Drivers, c.prepareDriver(i, port))
	}
	return c, nil
}

// AddNode adds a node with the next number to the cluster. Start starts it.
func (c *Cluster) AddNode() (*Node, error) {
	ports, err := freeport.Find(c.ports())
	if err != nil {
		return nil, err
	}
	n, err := prepareNode(c.Options, c.added, c.etcd, ports)
	if err == nil {
		c.Nodes = append(c.Nodes, n)
		c.added++
	}
	return n, err
}

func prepareNode(o Options, i int, etcd string, ports []int) (*Node, error) {
	name := "node" + strconv.Itoa(i)
	conf := *config.Default()
	conf.ClientConfig = config.ClientConfig{} // omits these keys from the file, because earlier releases refuse them
	conf.ClusterID, conf.EtcdAddresses = o.ClusterID, configfile.Addresses{"http://" + etcd}
	conf.BroadcastAddr, conf.DataDir = loopback, filepath.Join(o.Dir, name)
	if testing.Testing() {
		conf.DiskReserveBytes = 1 // whatever this machine's disk has left
	}
	if o.Network != nil {
		conf.BroadcastAddr, conf.Allow = o.Network.hosts[i].address, configfile.Addresses{Subnet}
	} else if o.Site != nil {
		conf.BroadcastAddr, conf.Allow = o.Site.Address, configfile.Addresses{Subnet}
	}
	conf.RedisPort, conf.HTTPPort, conf.GRPCPort, conf.LocalRaftAddr = ports[0], ports[1], ports[2], address(conf.BroadcastAddr, ports[3])
	conf.NamespacePorts, conf.ClusterPorts = map[string]int{}, map[string]int{}
	for j, ns := range append([]string{o.Namespace}, o.Further...) {
		own := ports[portsPerNode+portsPerNamespace*j:]
		conf.NamespacePorts[ns], conf.ClusterPorts[ns] = own[0], own[1]
	}
	if o.Sentinel {
		conf.SentinelPorts = map[string]int{o.Namespace: ports[len(ports)-1]}
	}
	if o.Configure != nil {
		o.Configure(i, &conf)
	}
	if err := conf.Validate(); err != nil {
		return nil, err
	}
	file := filepath.Join(o.Dir, name+".json")
	p := New(name, filepath.Join(o.Dir, name+".log"), o.Zankv, "--config", file)
	if o.Wrap != nil {
		p.Wrapper = o.Wrap(i)
	} else if o.Network != nil {
		p.Wrapper = o.Network.hosts[i].wrapper()
	} else if o.Site != nil {
		p.Wrapper = o.Site.Wrapper
	}
	if o.Env != nil {
		p.env = o.Env(i)
	}
	n := &Node{Process: p, Number: i, Config: conf, file: file}
	return n, n.WriteConfig()
}

// WriteConfig writes Config to the node's configuration file. The node reads it at its next start.
func (n *Node) WriteConfig() error {
	b, err := json.MarshalIndent(n.Config, "", "  ")
	if err == nil {
		err = os.WriteFile(n.file, b, 0o600)
	}
	if err != nil {
		return fmt.Errorf("processes: %s: %w", n.Name, err)
	}
	return nil
}

func (c *Cluster) bringUp(ctx context.Context) error {
	if err := c.Etcd.Start(); err != nil {
		return err
	}
	for _, n := range c.Nodes {
		if err := n.Start(); err != nil {
			return err
		}
	}
	flags := append([]string{"--partitions", strconv.Itoa(c.Partitions), "--replicas", strconv.Itoa(c.Replicas)}, c.NamespaceFlags...)
	if _, err := c.CreateNamespace(ctx, c.Namespace, flags...); err != nil {
		return err
	}
	for _, n := range c.Nodes {
		if err := c.Ready(ctx, n); err != nil {
			return err
		}
	}
	for _, d := range c.Drivers {
		if err := d.Start(); err != nil {
			return err
		}
	}
	return nil
}

// Rebuild kills the cluster, removes all its data, and starts it empty at the same addresses.
func (c *Cluster) Rebuild(ctx context.Context) error {
	c.Kill()
	err := os.RemoveAll(filepath.Join(c.Dir, "etcd"))
	for _, n := range c.Nodes {
		err = errors.Join(err, os.RemoveAll(n.Config.DataDir))
	}
	if err != nil {
		return fmt.Errorf("processes: %w", err)
	}
	return c.bringUp(ctx)
}

// CreateNamespace runs zankv namespace create with more flags, and returns its output.
func (c *Cluster) CreateNamespace(ctx context.Context, name string, flags ...string) (string, error) {
	args := append([]string{"namespace", "create", "--etcd", "http://" + c.etcd, "--cluster-id", c.ClusterID,
		"--name", name, "--min-nodes", strconv.Itoa(len(c.Nodes)), "--wait", testkit.Patience.String()}, flags...)
	cmd := exec.CommandContext(ctx, c.Zankv, args...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("processes: %s: %w\n%s", strings.Join(cmd.Args, " "), err, out)
	}
	return string(out), err
}

// Ready waits until a node answers DBSIZE, for which every partition has to answer, wherever its
// leader is.
func (c *Cluster) Ready(ctx context.Context, n *Node) error {
	client := redis.NewClient(&redis.Options{
		Addr: n.Bound(c.Namespace), MaxRetries: -1, ContextTimeoutEnabled: true, Dialer: Dialer(ctx),
	})
	defer client.Close()
	return n.await(ctx, func(ctx context.Context) error { return client.DBSize(ctx).Err() })
}

// Partition returns the partition of a slot.
func (c *Cluster) Partition(slot int64) int { return int(slot) * c.Partitions / slots }

// GRPCAddrs returns the addresses of the feed on all nodes.
func (c *Cluster) GRPCAddrs() []string {
	var addrs []string
	for _, n := range c.Nodes {
		addrs = append(addrs, n.GRPC())
	}
	return addrs
}

// Stop ends the placement drivers, the nodes in order, then etcd.
func (c *Cluster) Stop(ctx context.Context) error {
	var errs []error
	for _, d := range c.Drivers {
		errs = append(errs, d.Stop(ctx))
	}
	for _, n := range c.Nodes {
		errs = append(errs, n.Stop(ctx))
	}
	return errors.Join(append(errs, c.Etcd.Stop(ctx))...)
}

// Kill kills all processes.
func (c *Cluster) Kill() {
	for _, d := range c.Drivers {
		d.Kill()
	}
	for _, n := range c.Nodes {
		n.Kill()
	}
	c.Etcd.Kill()
}

// Logs returns the last part of each process's log.
func (c *Cluster) Logs() string {
	logs := []string{c.Etcd.LogTail()}
	for _, n := range c.Nodes {
		logs = append(logs, n.LogTail())
	}
	for _, d := range c.Drivers {
		logs = append(logs, d.LogTail())
	}
	return strings.Join(logs, "\n")
}

// alarms are texts that no log may contain, whatever happened to the process: reports of the race
// detector, and crashes.
var alarms = []string{"WARNING: DATA RACE", "panic: ", "fatal error: "}

// Alarms returns an error if a node's log has an alarm, with part of the text that follows it. It
// ignores etcd's log: the race detector reports a race in the recovery of the etcd release used
// here.
func (c *Cluster) Alarms() error {
	for _, n := range c.Nodes {
		if err := n.Alarm(); err != nil {
			return err
		}
	}
	for _, d := range c.Drivers {
		if err := d.Alarm(); err != nil {
			return err
		}
	}
	return nil
}

// Alarm returns an error if the process's log has an alarm.
func (p *Process) Alarm() error {
	b, err := os.ReadFile(p.LogFile)
	if err != nil {
		return fmt.Errorf("processes: %w", err)
	}
	for _, alarm := range alarms {
		if i := strings.Index(string(b), alarm); i >= 0 {
			return fmt.Errorf("processes: %s: %s", p.Name, b[i:min(len(b), i+2*logTail)])
		}
	}
	return nil
}
