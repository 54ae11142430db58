package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sys/unix"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cluster/datanode/config"
)

const (
	turnRetention = 89
	// longLogBytes is the size of the log at a restart, for each million of Options.Keys.
	longLogBytes = 16 << 30
	// longLogMemory is the bound of the node that restarts.
	longLogMemory = 1 << 30
	// shortLogBytes is the wal_consumer_bytes of the node to compare with, which reuses its segments.
	shortLogBytes = 256 << 20
)

// retentionSection measures what a log costs that only its disk bounds.
func retentionSection(o *Options) Section {
	r := &retention{o: o}
	return Section{
		Name: "retention", About: "1 node, 1 partition, a log that only its disk bounds", Systems: []System{r},
		Measurements: []Measurement{
			{Name: "retention.set", Turn: turnRetention, Run: r.throughput, Longer: 5 * time.Minute},
			{Name: "retention.restart", Turn: turnRetention, Run: r.restart, Longer: 20 * time.Minute},
		},
		Rows: []Row{
			{What: "SET, 50 clients, pipelines of 16, /s: growing log / log of 256 MiB",
				Of: "retention.set.long.rps", Over: "retention.set.short.rps", AtLeast: 0.95},
			{What: "log at kill -9, MiB", Of: "retention.restart.log.mib"},
			{What: "from the start to the first write, s", Of: "retention.restart.s", AtMost: 10},
			{What: "most memory under a bound of 1 GiB, MiB", Of: "retention.restart.mib", AtMost: longLogMemory >> 20},
		},
	}
}

// retention starts a node for each measurement, because their logs take much space.
type retention struct{ o *Options }

func (r *retention) Name() string { return "zankv, 1 process with a long log" }

func (r *retention) Check() error {
	return cmp.Or(built(r.o.Zankv), binary(r.o.RedisBenchmark, "install Debian's redis-tools"))
}

func (r *retention) Version(ctx context.Context) (string, error) { return version(ctx, r.o.Zankv) }
func (r *retention) Start(context.Context) error                 { return nil }
func (r *retention) Stop()                                       {}

func (r *retention) start(ctx context.Context, name string, tune func(*config.Config)) (*processes.Cluster, error) {
	return r.o.startCluster(ctx, "retention-"+name, processes.Options{
		Nodes: 1, Partitions: 1, Replicas: 1, Configure: func(_ int, c *config.Config) { tune(c) },
	})
}

// scaled returns a size for the usual number of keys, or less in a quick run.
func (r *retention) scaled(bytes int64) int64 { return bytes * int64(min(r.o.Keys, 1e6)) / 1e6 }

// fillLog overwrites a few keys until it has written so many bytes.
func fillLog(ctx context.Context, n *processes.Node, bytes int64) error {
	const keys, valueBytes = 256, 8 << 10
	client := redis.NewClient(&redis.Options{Addr: n.Bound(localNamespace), ReadTimeout: time.Minute})
	defer client.Close()
	large := noise(valueBytes)
	for ; bytes > 0; bytes -= keys * valueBytes {
		p := client.Pipeline()
		for i := range keys {
			p.Set(ctx, fmt.Sprint("fill:", i), large, 0)
		}
		if _, err := p.Exec(ctx); err != nil {
			return err
		}
	}
	return nil
}

// throughput lets the two nodes take turns, so that the machine's changes affect both.
func (r *retention) throughput(ctx context.Context) (Samples, error) {
	const turns, requests = 4, 1e6
	var routes []*redisRoute
	for name, limit := range map[string]int64{"long": 0, "short": shortLogBytes} {
		c, err := r.start(ctx, name, func(c *config.Config) { c.WALConsumerBytes = limit })
		if err != nil {
			return nil, err
		}
		defer removeCluster(c)
		if err := fillLog(ctx, c.Nodes[0], r.scaled(2*shortLogBytes)); err != nil {
			return nil, err
		}
		port := int(netip.MustParseAddrPort(c.Nodes[0].Bound(localNamespace)).Port())
		routes = append(routes, &redisRoute{o: r.o, name: "retention.set." + name, rate: map[load]float64{},
			alive: c.Nodes[0].Alive, targets: plainTarget(func() int { return port })})
	}
	samples := Samples{}
	for range turns {
		for _, route := range routes {
			rps, _, err := route.run(ctx, load{"SET", 50, 16}, int(max(r.scaled(requests), 10_000)))
			if err != nil {
				return nil, err
			}
			samples[route.name+".rps"] += rps / turns
		}
		slices.Reverse(routes)
	}
	return samples, nil
}

func (r *retention) restart(ctx context.Context) (Samples, error) {
	c, err := r.start(ctx, "restart", func(c *config.Config) {
		c.MemoryBytes, c.WALMaxDiskBytes = longLogMemory, 2*longLogBytes // a small disk mustn't shorten the log
	})
	if err != nil {
		return nil, err
	}
	defer removeCluster(c)
	n := c.Nodes[0]
	if err := fillLog(ctx, n, r.scaled(longLogBytes)); err != nil {
		return nil, err
	}
	before, err := n.Memory()
	n.Kill()
	dir := filepath.Join(n.Config.DataDir, "wal")
	log, sizeErr := size(dir)
	if err := cmp.Or(err, sizeErr, uncache(dir)); err != nil {
		return nil, err
	}
	began := time.Now()
	if err := n.Start(); err != nil {
		return nil, err
	}
	err = wait.Until(ctx, func(ctx context.Context) error { return fillLog(ctx, n, 1) })
	took := time.Since(began)
	after, memoryErr := n.Memory()
	return Samples{
		"retention.restart.log.mib": log, "retention.restart.s": took.Seconds(),
		"retention.restart.mib": inMiB(max(before.Peak, after.Peak)),
	}, cmp.Or(err, memoryErr)
}

// uncache drops a directory's files from the page cache.
func uncache(dir string) error {
	names, err := filepath.Glob(filepath.Join(dir, "*"))
	for _, name := range names {
		f, err := os.Open(name)
		if err != nil {
			return err
		}
		if err := errors.Join(unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED), f.Close()); err != nil {
			return err
		}
	}
	return err
}
