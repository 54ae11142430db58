package bench

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cli/test/bench/keyload"
	"github.com/zankv/zankv/cli/test/bench/slowdisk"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cluster/datanode/config"
)

const (
	coldRead = time.Millisecond
	// coldCacheMiB is about a twentieth of the usual data. Our row cache takes at least rowCacheMiB.
	coldCacheMiB, rowCacheMiB = 56, 32
	coldMemory                = 4 << 30
)

// coldStore is a server with small caches, whose disk is slow during measurements.
type coldStore struct {
	largeServer
	o    *Options
	name string
	disk *slowdisk.Disk
	read time.Duration // the delay of a read
}

func newColdNode(o *Options, name string) *coldStore {
	s := &coldStore{o: o, name: name, read: coldRead}
	s.largeServer = &raftGroup{o: o, nodes: 1, id: name, wrap: s.wrapper, configure: func(_ int, c *config.Config) {
		c.RowCacheBytes, c.RocksDB.BlockCache = rowCacheMiB<<20, (coldCacheMiB-rowCacheMiB)<<20
		c.MemoryBytes, c.WALMaxDiskBytes = coldMemory, 2<<30
	}}
	return s
}

func newColdKvrocks(o *Options, name string) *coldStore {
	s := &coldStore{o: o, name: name, read: coldRead}
	settings := []string{"--rocksdb.block_cache_size", strconv.Itoa(coldCacheMiB)}
	s.largeServer = &kvrocksServer{o: o, settings: settings, wrap: s.wrapper}
	return s
}

func (s *coldStore) wrapper(int) []string { return s.disk.Wrapper() }

// node returns the node of a store that isn't Kvrocks.
func (s *coldStore) node() *processes.Node { return s.largeServer.(*raftGroup).cluster.Nodes[0] }

func (s *coldStore) Start(ctx context.Context) (err error) {
	if s.disk, err = slowdisk.New(ctx, s.o.Dir); err != nil {
		return err
	}
	return s.largeServer.Start(ctx)
}

// coldMix returns a load of the usual size and length: 20 s with the default --each.
func (o *Options) coldMix(valueBytes int, operations ...string) keyload.Mix {
	return keyload.Mix{
		Data: keyload.Data{Keys: o.Keys / 2, ValueBytes: valueBytes}, Operations: operations,
		Clients: durableClients, Pipeline: 1, Duration: 10 * o.Each,
	}
}

// by returns a load with other numbers of clients, and of operations in a pipeline.
func by(clients, pipeline int, m keyload.Mix) keyload.Mix {
	m.Clients, m.Pipeline = clients, pipeline
	return m
}

// fill runs each load once for each key.
func (s *coldStore) fill(ctx context.Context, loads ...keyload.Mix) error {
	s.o.say("fill %s", s.name)
	for _, m := range loads {
		if err := by(8, 64, m).Each(ctx, s.serving().addr); err != nil {
			return err
		}
	}
	if err := filled(ctx, s.largeServer); err != nil {
		return err
	}
	return rested(ctx, s.serving().PID())
}

// slowly calls work while the disk is slow, and returns the disk's reads. Then it waits until the server is idle.
func (s *coldStore) slowly(ctx context.Context, work func() error) (reads int64, err error) {
	before, err := s.disk.Reads()
	if err := cmp.Or(err, s.disk.SetDelay(s.read)); err != nil {
		return 0, err
	}
	worked := work()
	reads, err = s.disk.Reads()
	return reads - before, errors.Join(worked, err, s.disk.SetDelay(0), rested(ctx, s.serving().PID()))
}

// measurement names a run, and puts that name before those of its samples.
func (s *coldStore) measurement(name string, run func(context.Context) (Samples, error)) Measurement {
	name = s.name + "." + name
	return Measurement{Name: name, Turn: turnCold, Longer: time.Hour, Run: func(ctx context.Context) (Samples, error) {
		samples, err := run(ctx)
		named := Samples{}
		for unit, value := range samples {
			named[name+"."+unit] = value
		}
		return named, err
	}}
}

// load measures a load, while others run beside it.
func (s *coldStore) load(name string, m keyload.Mix, beside ...keyload.Mix) Measurement {
	return s.measurement(name, func(ctx context.Context) (Samples, error) { return s.run(ctx, m, beside...) })
}

func (s *coldStore) run(ctx context.Context, m keyload.Mix, beside ...keyload.Mix) (Samples, error) {
	results := make([]keyload.Result, 1+len(beside))
	var reads int64
	work := func() error {
		var group errgroup.Group
		for i, one := range append([]keyload.Mix{m}, beside...) {
			group.Go(func() (err error) {
				results[i], err = one.Run(ctx, s.serving().addr)
				return err
			})
		}
		return group.Wait()
	}
	us, err := microseconds(1, func() (err error) {
		reads, err = s.slowly(ctx, work)
		return err
	}, s.serving().PID())
	r := results[0]
	return Samples{
		"rps": r.PerSecond, "p99ms": r.P99.Seconds() * 1000, "reads": float64(reads) / float64(r.Commands),
		"us": us / float64(r.Commands),
	}, err
}
