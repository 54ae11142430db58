package main

import (
	"bytes"
	"fmt"
	"io"
	"net"

	"github.com/urfave/cli/v2"

	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cli/internal/program"
	"github.com/zankv/zankv/cluster/local"
	"github.com/zankv/zankv/cluster/loglevel"
	"github.com/zankv/zankv/cluster/partition"
)

func localCommand() *cli.Command {
	return &cli.Command{
		Name:  "local",
		Usage: "run a whole cluster (etcd, data nodes, placement driver, namespace default) in this process",
		Description: `Prints "ready" and the addresses when the cluster serves. Ctrl-C or SIGTERM stops it. After a restart on the
same folder every acknowledged write is there again. Node i, from 0, adds 10·i to each port.

Examples:

   zankv local
   zankv local --tls --data-dir data/secure
   zankv local --nodes 1 --replicas 1 --data-dir /tmp/zankv
   zankv local --cluster-id dc-b --data-dir data/dc-b --etcd-port 3379 --redis-port 13381 --http-port 13380 --grpc-port 13382 \
     --raft-port 13379 --namespace-port 26379 --cluster-port 27379 --driver-port 19001     (a second cluster, beside the first)
   redis-cli -p 16379 set greeting hello`,
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "cluster-id", Value: "local", Usage: "`ID` of this cluster in versions and events"},
			&cli.StringFlag{Name: "data-dir", Value: "data/local", Usage: "`FOLDER` for all data of the cluster"},
			&cli.IntFlag{Name: "nodes", Value: 3, Usage: "number of data nodes"},
			&cli.IntFlag{Name: "partitions", Value: 4, Usage: "number of partitions of the namespace (fixed when it is created)"},
			&cli.IntFlag{Name: "replicas", Value: 3, Usage: "number of replicas of each partition (fixed when the namespace is created)"},
			&cli.StringFlag{Name: "partition-hash", Usage: "hash function for keys: crc16 or murmur3 (fixed when the namespace is created; default crc16)"},
			&cli.BoolFlag{Name: "sdk-routing", Usage: "create the namespace with sdk_routing, for the original SDK"},
			&cli.StringFlag{Name: "conflict-policy", Usage: "`POLICY` for concurrent writes in two clusters: default or element; if left out, the namespace keeps its own"},
			&cli.StringFlag{Name: "expiration-policy", Usage: "`POLICY` for expired keys: consistency_deletion (default) or local_deletion (fixed when the namespace is created)"},
			&cli.DurationFlag{Name: "max-clock-offset", Usage: "limit for how far a change from another cluster may be ahead of the clock here (default 1m)"},
			&cli.DurationFlag{Name: "tombstone-ttl", Usage: "how long to remember a deletion for other clusters (default 240h)"},
			&cli.BoolFlag{Name: "syncer-write-only", Usage: "let only syncers write, until POST /synceronly?enable=false"},
			&cli.BoolFlag{Name: "start-closed", Usage: "let only syncers write after the cluster was down, until POST /synceronly?enable=false"},
			&cli.Int64Flag{Name: "memory-bytes", DefaultText: "the container's limit, else the machine's memory",
				Usage: "the most memory that the whole process takes, in `BYTES`"},
			&cli.BoolFlag{Name: "tls", Usage: "make an authority and certificates in the data directory, and require TLS"},
			&cli.IntFlag{Name: "etcd-port", Value: 2379, Usage: "etcd's client `PORT`"},
			&cli.IntFlag{Name: "redis-port", Value: 12381, Usage: "Redis `PORT` for all namespaces: keys are namespace:table:key"},
			&cli.IntFlag{Name: "http-port", Value: 12380, Usage: "HTTP `PORT`"},
			&cli.IntFlag{Name: "grpc-port", Value: 12382, Usage: "gRPC `PORT`, for zankv-cdc, zankv-repair and other clusters"},
			&cli.IntFlag{Name: "raft-port", Value: 12379, Usage: "raft `PORT`, between nodes"},
			&cli.IntFlag{Name: "namespace-port", Value: 16379, Usage: "Redis `PORT` for namespace default only; 0: none"},
			&cli.IntFlag{Name: "cluster-port", Value: 17379, Usage: "Redis Cluster `PORT` of namespace default; 0: none"},
			&cli.IntFlag{Name: "driver-port", Value: 18001, Usage: "HTTP `PORT` of the placement driver; 0: none. If it is taken, another one is used"},
			&cli.StringFlag{Name: "log-level", Usage: loglevel.Usage},
			&cli.StringFlag{Name: "pprof", Usage: "serve Go's pprof profiles on this `ADDRESS`"},
		},
		Action: runLocal,
	}
}

func runLocal(c *cli.Context) error {
	if c.Args().Present() {
		return fmt.Errorf("local takes no arguments; got %q", c.Args().Slice())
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
	cluster, err := local.Start(c.Context, local.Options{
		ClusterID: c.String("cluster-id"), DataDir: c.String("data-dir"),
		Nodes: c.Int("nodes"), Partitions: c.Int("partitions"), Replicas: c.Int("replicas"),
		EtcdPort: c.Int("etcd-port"), RedisPort: c.Int("redis-port"), HTTPPort: c.Int("http-port"), GRPCPort: c.Int("grpc-port"),
		RaftPort: c.Int("raft-port"), NamespacePort: c.Int("namespace-port"), ClusterPort: c.Int("cluster-port"), DriverPort: c.Int("driver-port"),
		PartitionHash: c.String("partition-hash"), ConflictPolicy: c.String("conflict-policy"), SyncerOnly: c.Bool("syncer-write-only"), StartClosed: c.Bool("start-closed"),
		Replication: partition.Replication{MaxClockOffset: c.Duration("max-clock-offset"), TombstoneTTL: c.Duration("tombstone-ttl")},
		SDKRouting:  c.Bool("sdk-routing"), ExpirationPolicy: c.String("expiration-policy"),
		MemoryBytes: c.Int64("memory-bytes"), OwnsProcess: true,
		ClockOffset: offset, Version: version, Logger: logger(level), LogLevel: level, TLS: c.Bool("tls"),
	})
	if err != nil {
		return err
	}
	printReady(c.App.Writer, cluster)
	err = cluster.Wait(c.Context)
	if cerr := cluster.Close(); err == nil {
		err = cerr
	}
	return err
}

// printReady prints the cluster's addresses and the first commands to try. It does so in one write,
// so that a program that waits for the first line can read the other lines, too.
func printReady(out io.Writer, c *local.Cluster) {
	w := new(bytes.Buffer)
	fmt.Fprintf(w, "ready: etcd %s\n", c.EtcdEndpoint())
	for i, a := range c.Addresses() {
		fmt.Fprintf(w, "  node %d: redis %s  http %s  grpc %s", i, a.Redis, a.HTTP, a.GRPC)
		if a.Namespace != "" {
			fmt.Fprintf(w, "  namespace %s on %s", local.Namespace, a.Namespace)
		}
		if a.Cluster != "" {
			fmt.Fprintf(w, "  cluster port %s", a.Cluster)
		}
		fmt.Fprintln(w)
	}
	if c.DriverAddress() != "" {
		fmt.Fprintf(w, "  placement driver: http %s\n", c.DriverAddress())
	}
	first := c.Addresses()[0]
	redis, tool := "redis-cli", ""
	if cert, key, ca := c.Operator(); ca != "" {
		redis, tool = "redis-cli --tls --cacert "+shellWord(ca), " "+tlsOptions(secure.Files{Cert: cert, Key: key, CA: ca})
	}
	fmt.Fprintln(w, "try:")
	if _, port, err := net.SplitHostPort(first.Namespace); err == nil {
		fmt.Fprintf(w, "  %s -p %s set greeting hello\n", redis, port)
	} else if _, port, err := net.SplitHostPort(first.Redis); err == nil {
		fmt.Fprintf(w, "  %s -p %s set %s:demo:greeting hello\n", redis, port, local.Namespace)
	}
	fmt.Fprintf(w, "  bin/zankv-cdc tail%s --nodes %s --namespace %s --partition 0 --from earliest\n",
		tool, first.GRPC, local.Namespace)
	if c.DriverAddress() != "" {
		fmt.Fprintf(w, "  bin/placedriver ctl partition list%s --driver %s\n", tool, c.DriverAddress())
	}
	_, _ = out.Write(w.Bytes())
}
