package main

import (
	"errors"
	"fmt"
	"syscall"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/filelock"
	"github.com/zankv/zankv/cli/internal/cdc/doctor"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cluster/local"
	"github.com/zankv/zankv/cluster/monitoring/loglevel"
	"github.com/zankv/zankv/cluster/partition"
)

// privateNetworks are those of RFC 1918 and RFC 4193, from which container engines take their addresses.
const privateNetworks = "10.0.0.0/8,172.16.0.0/12,192.168.0.0/16,fc00::/7"

const localDescription = `Prints "ready" and the addresses when the cluster serves. The first address is for ordinary Redis
clients. Ctrl-C or SIGTERM stops the cluster. After a restart on the same directory, every acknowledged write is
still there. Each further node adds 10 to the ports of the one before.

With more than one partition (the default is 4), zankv-cdc tail --partition 0 prints nothing for most keys, and most
job queues fail with CROSSSLOT. With --partitions 1, applications see a single Redis.

With --host, other machines reach all ports but etcd's. Anybody can read health and metrics. The networks in --allow
can read and write all data without a password. Without --tls they are operators, too: they can change the cluster,
and write files as this process. Ordinary Redis clients work through any address or forwarded port. Redis Cluster
clients and the tools connect to the host in --advertise, at the nodes' own port numbers.

Examples:
   Like a single Redis:
      zankv local --partitions 1
      redis-cli -p 16379 set greeting hello
   With TLS:
      zankv local --tls --data-dir data/secure
   With one node:
      zankv local --nodes 1 --data-dir /tmp/zankv
   In a container that other containers know as zankv:
      zankv local --partitions 1 --host 0.0.0.0 --advertise zankv
   A second cluster, beside the first:
      zankv local --cluster-id dc-b --data-dir data/dc-b --port-offset 100`

func localCommand() *cli.Command {
	return &cli.Command{
		Name:        "local",
		Usage:       "run a whole cluster (etcd, data nodes, placement driver, namespace default) in this process",
		Description: localDescription,
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "cluster-id", Value: program.LocalCluster, Usage: "`ID` of this cluster in versions and events"},
			&cli.StringFlag{Name: "data-dir", Value: "data/local", Usage: "`DIRECTORY` for all data of the cluster"},
			&cli.IntFlag{Name: "nodes", Value: 3, Usage: "`NUMBER` of data nodes"},
			&cli.IntFlag{Name: "partitions", Value: 4,
				Usage: "`NUMBER` of partitions, fixed at the first start; most job queues need 1"},
			&cli.IntFlag{Name: "replicas", Value: 3, DefaultText: "3, or --nodes if that is less",
				Usage: "`NUMBER` of replicas of each partition, fixed at the first start"},
			&cli.StringFlag{Name: "partition-hash", DefaultText: "crc16, or murmur3 with --sdk-routing",
				Usage: "hash `FUNCTION` for keys, fixed at the first start: crc16 or murmur3"},
			&cli.BoolFlag{Name: "sdk-routing", Usage: "create the namespace with sdk_routing, for the original SDK"},
			&cli.StringFlag{Name: "conflict-policy", DefaultText: "the namespace keeps its policy",
				Usage: "`POLICY` for concurrent writes in two clusters: default or element"},
			&cli.StringFlag{Name: "expiration-policy", DefaultText: "consistency_deletion",
				Usage: "`POLICY` for expired keys, fixed at the first start: consistency_deletion or local_deletion"},
			&cli.DurationFlag{Name: "max-clock-offset", DefaultText: "1m",
				Usage: "longest `TIME` by which a change from another cluster may be ahead of the local clock"},
			&cli.DurationFlag{Name: "tombstone-ttl", DefaultText: "240h",
				Usage: "remember a deletion for other clusters for this `TIME`"},
			&cli.BoolFlag{Name: "syncer-write-only", Usage: "let only syncers write, until POST /synceronly?enable=false"},
			&cli.BoolFlag{Name: "start-closed", Usage: "let only syncers write after the cluster was down, until POST /synceronly?enable=false"},
			&cli.Int64Flag{Name: "memory-bytes", DefaultText: "the container's limit, else the machine's memory",
				Usage: "memory limit of the whole process, in `BYTES`"},
			&cli.BoolFlag{Name: "tls", Usage: "create a CA and certificates in the data directory, and require TLS"},
			&cli.StringFlag{Name: "host", Value: "127.0.0.1",
				Usage: "`ADDRESS` to listen on; 0.0.0.0 for all, as in a container. etcd stays on loopback"},
			&cli.StringFlag{Name: "advertise", DefaultText: "--host, or 127.0.0.1 for 0.0.0.0",
				Usage: "`HOST` to which Redis Cluster clients and the tools are sent: an address or name of this machine"},
			&cli.StringFlag{Name: "allow", Value: privateNetworks,
				Usage: "with --host, the addresses and `NETWORKS` that need no password, separated by commas; or all, or none"},
			&cli.IntFlag{Name: "port-offset",
				Usage: "add this `NUMBER` to each port that no option sets: 100 for a second cluster, 200 for a third"},
			&cli.IntFlag{Name: "etcd-port", Value: 2379, Usage: "etcd's client `PORT`"},
			&cli.IntFlag{Name: "redis-port", Value: 12381, Usage: "Redis `PORT` for all namespaces: keys are namespace:table:key"},
			&cli.IntFlag{Name: "http-port", Value: 12380, Usage: "HTTP `PORT`"},
			&cli.IntFlag{Name: "grpc-port", Value: 12382, Usage: "gRPC `PORT`, for zankv-cdc, zankv-repair and other clusters"},
			&cli.IntFlag{Name: "raft-port", Value: 12379, Usage: "raft `PORT`, between nodes"},
			&cli.IntFlag{Name: "namespace-port", Value: 16379, Usage: "Redis `PORT` for namespace default only; 0: none"},
			&cli.IntFlag{Name: "sentinel-port", Usage: "Redis Sentinel `PORT` of namespace default; 0: none"},
			&cli.IntFlag{Name: "cluster-port", Value: 17379, Usage: "Redis Cluster `PORT` of namespace default; 0: none"},
			&cli.IntFlag{Name: "driver-port", Value: 18001, Usage: "HTTP `PORT` of the placement driver; 0: none. If it is in use, a free one is chosen"},
			&cli.StringFlag{Name: "log-level", Usage: loglevel.Usage},
			&cli.StringFlag{Name: "pprof", Usage: "serve Go's pprof profiles on this `ADDRESS`"},
		},
		Action: runLocal,
	}
}

// withSecondCluster adds the remedy to an error that another local cluster may have caused.
func withSecondCluster(err error) error {
	if !errors.Is(err, syscall.EADDRINUSE) && !errors.Is(err, filelock.ErrHeld) {
		return err
	}
	return failure.New(failure.Error, "if a cluster runs already, stop it, or start this one beside it with "+
		"--port-offset 100 --data-dir data/dc-b --cluster-id dc-b", "%w", err)
}

func runLocal(c *cli.Context) error {
	if c.Args().Present() {
		return fmt.Errorf("local takes no arguments; got %q", c.Args().Slice())
	}
	if err := applyPortOffset(c); err != nil {
		return err
	}
	if err := checkLocalFlags(c); err != nil {
		return err
	}
	if err := program.CheckPprof(c.String("pprof"), c.Bool("tls")); err != nil {
		return err
	}
	if err := servePprof(c.String("pprof")); err != nil {
		return err
	}
	offset, err := clockOffset()
	if err != nil {
		return err
	}
	level, err := logLevel(c, loglevel.Level(0))
	if err != nil {
		return err
	}
	if len(program.List([]string{c.String("allow")}, false)) == 0 {
		return errors.New("--allow is empty: name networks, or all, or none")
	}
	cluster, err := local.Start(c.Context, local.Options{
		ClusterID: c.String("cluster-id"), DataDir: c.String("data-dir"),
		Nodes: c.Int("nodes"), Partitions: c.Int("partitions"), Replicas: replicas(c),
		EtcdPort: c.Int("etcd-port"), RedisPort: c.Int("redis-port"), HTTPPort: c.Int("http-port"), GRPCPort: c.Int("grpc-port"),
		RaftPort: c.Int("raft-port"), NamespacePort: c.Int("namespace-port"), ClusterPort: c.Int("cluster-port"), DriverPort: c.Int("driver-port"),
		SentinelPort:  c.Int("sentinel-port"),
		PartitionHash: c.String("partition-hash"), ConflictPolicy: c.String("conflict-policy"), SyncerOnly: c.Bool("syncer-write-only"), StartClosed: c.Bool("start-closed"),
		Replication: partition.Replication{MaxClockOffset: c.Duration("max-clock-offset"), TombstoneTTL: c.Duration("tombstone-ttl")},
		SDKRouting:  c.Bool("sdk-routing"), ExpirationPolicy: c.String("expiration-policy"),
		Host: c.String("host"), Advertise: c.String("advertise"), Allow: c.String("allow"),
		MemoryBytes: c.Int64("memory-bytes"), OwnsProcess: true, Doctor: doctor.ForConsole{},
		ClockOffset: offset, Version: program.Version(), Logger: logger(level), LogLevel: level, TLS: c.Bool("tls"),
	})
	if err != nil {
		return withSecondCluster(err)
	}
	printReady(c, cluster)
	err = cluster.Wait(c.Context)
	if cerr := cluster.Close(); err == nil {
		err = cerr
	}
	return err
}
