package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/testkit/freeport"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/test/processes"
)

// The lines between two sites. No line is lossy: tests cover that.
var (
	nearLine   = processes.Quality{}
	longLine   = processes.Quality{RoundTrip: farRoundTrip}
	narrowLine = processes.Quality{RoundTrip: farRoundTrip, BitsPerSecond: 50_000_000}
)

// farLine is the line between two sites. Each measurement starts its own programs there.
type farLine struct {
	o *Options
	// loopback puts both sites on this machine's loopback, which needs no root.
	loopback bool
	line     *processes.Line
}

func (f *farLine) Name() string { return "two sites" }

func (f *farLine) Check() error {
	if f.loopback {
		return built(f.o.Zankv, f.o.ZankvCDC)
	}
	return errors.Join(processes.CheckLine(), built(f.o.Zankv, f.o.ZankvCDC))
}

// Version implements System.
func (f *farLine) Version(ctx context.Context) (string, error) { return version(ctx, f.o.Zankv) }

// Start implements System.
func (f *farLine) Start(context.Context) (err error) {
	if f.line = processes.NoLine(); !f.loopback {
		f.line, err = processes.NewLine(0)
	}
	return err
}

// Stop implements System.
func (f *farLine) Stop() {
	if f.line != nil {
		f.line.Close()
	}
}

// valueSizes are the sizes of the values that cross the line.
var valueSizes = []int{200, 4096}

// farScene is one measurement: the programs at both sites, and a load of values of one size.
type farScene struct {
	o          *Options
	line       *processes.Line
	name, dir  string
	size, keys int // keys is the number of keys in one load
	written    int
	started    []*processes.Process
	// partitions and replicas are those of each cluster; 0 means one.
	partitions, replicas int
}

// newScene returns an empty scene for the programs that o names. The caller must end it.
func (f *farLine) newScene(o *Options) (*farScene, error) {
	dir, err := os.MkdirTemp(f.o.Dir, "scene")
	if err != nil {
		return nil, err
	}
	return &farScene{o: o, line: f.line, name: filepath.Base(dir), dir: dir}, nil
}

// measurement returns a measurement that plays a scene on a line. The names of its samples get the prefix name.
func (f *farLine) measurement(name string, size int, q processes.Quality,
	play func(context.Context, *farScene) (Samples, error)) Measurement {
	return Measurement{Name: name, Turn: turnFar, Run: func(ctx context.Context) (Samples, error) {
		s, err := f.newScene(f.o)
		if err != nil {
			return nil, err
		}
		s.size, s.keys = size, f.o.Keys*110/(size+240) // about 110 MB of events by default
		defer s.end()
		f.line.Set(q)
		samples, err := play(ctx, s)
		named := Samples{}
		named.addBelow(name, samples)
		return named, err
	}}
}

func (s *farScene) end() {
	for _, p := range slices.Backward(s.started) {
		p.Kill()
	}
	_ = os.RemoveAll(s.dir) // the run removes its whole directory, too
}

// process describes a program at a site. It is killed at the end of the scene.
func (s *farScene) process(site int, path string, args ...string) *processes.Process {
	name := filepath.Base(path)
	p := processes.New(name, filepath.Join(s.dir, fmt.Sprintf("%s-%d.log", name, len(s.started))), path, args...)
	p.Wrapper, s.started = s.line.Ends[site].Wrapper, append(s.started, p)
	return p
}

// farServer is a cluster in one process, or another store.
type farServer struct {
	*processes.Process
	site              int
	end               *processes.LineEnd
	id                string
	redis, grpc, etcd string
}

// startCluster starts a cluster in one process at a site, with more flags for zankv local.
func (s *farScene) startCluster(ctx context.Context, site int, flags ...string) (*farServer, error) {
	id, end := s.name+"-"+strconv.Itoa(site), s.line.Ends[site]
	dir := filepath.Join(s.dir, id)
	c, err := processes.NewLocal(processes.LocalOptions{
		Zankv: s.o.Zankv, Dir: dir, LogFile: dir + ".log",
		Nodes: max(1, s.replicas), Replicas: max(1, s.replicas), Partitions: max(1, s.partitions),
		Flags: append([]string{"--cluster-id", id, "--host", end.Address}, flags...),
	})
	if err != nil {
		return nil, err
	}
	c.Wrapper, s.started = end.Wrapper, append(s.started, c.Process)
	at := func(kind processes.Port) string { return net.JoinHostPort(end.Address, strconv.Itoa(c.Port(kind, 0))) }
	return &farServer{
		Process: c.Process, site: site, end: end, id: id,
		redis: at(processes.NamespacePort), grpc: at(processes.GRPCPort), etcd: c.Addr(processes.EtcdPort, 0),
	}, within(ctx, startLimit, c.Start)
}

// startRedis starts redis-server or valkey-server at a site. It saves nothing unless args say so.
func (s *farScene) startRedis(ctx context.Context, site int, program string, args ...string) (*farServer, error) {
	dir, err := os.MkdirTemp(s.dir, "redis-")
	if err != nil {
		return nil, err
	}
	free, err := freeport.Range(1)
	if err != nil {
		return nil, err
	}
	end, port := s.line.Ends[site], strconv.Itoa(free)
	p := s.process(site, program, append([]string{
		"--bind", end.Address, "--port", port, "--protected-mode", "no", "--dir", dir, "--save", "",
		"--repl-diskless-sync-delay", "0", "--client-output-buffer-limit", "replica 0 0 0",
	}, args...)...)
	server := &farServer{Process: p, site: site, end: end, redis: net.JoinHostPort(end.Address, port)}
	return server, p.StartUntil(ctx, "Ready to accept connections")
}

// client connects from the server's own site.
func (v *farServer) client() *redis.Client {
	return redis.NewClient(&redis.Options{Addr: v.redis, Dialer: v.end.Dial, MaxRetries: -1, ReadTimeout: watchWait})
}

// records is text like JSON records, which zstd compresses to about a quarter.
var records = sync.OnceValue(func() (text []byte) {
	for r := rand.New(rand.NewPCG(1, 1)); len(text) < 8<<20; {
		text = fmt.Appendf(text, `{"id":%d,"token":"%x","price":%.2f,"state":"open"},`,
			r.Int32(), r.Uint64(), 1000*r.Float64())
	}
	return text
})

// addKeys adds n new keys to a pipeline.
func (s *farScene) addKeys(ctx context.Context, pipeline redis.Pipeliner, n int) {
	for range n {
		s.written++
		pipeline.Set(ctx, "k:"+strconv.Itoa(s.written), records()[rand.IntN(len(records())-s.size):][:s.size], 0)
	}
}

// write writes n new keys in pipelines.
func (s *farScene) write(ctx context.Context, to *farServer, n int) error {
	const perPipeline = 500
	c := to.client()
	defer c.Close()
	for pipeline := c.Pipeline(); n > 0; n -= perPipeline {
		s.addKeys(ctx, pipeline, min(n, perPipeline))
		if _, err := pipeline.Exec(ctx); err != nil {
			return err
		}
	}
	return nil
}

// backlog writes a load, and waits until the server is idle. It returns the server's CPU time for a key, in µs.
func (s *farScene) backlog(ctx context.Context, to *farServer) (float64, error) {
	return microseconds(s.keys, func() error {
		return cmp.Or(s.write(ctx, to, s.keys), rested(ctx, to.PID()))
	}, to.PID())
}

// arrival waits until a server has all written keys. It returns how many came in a second, from the first new key on.
// So the figure leaves out the start of the programs, but not that of the connections.
func (s *farScene) arrival(ctx context.Context, at *farServer, start func() error) (perSecond float64, err error) {
	c := at.client()
	defer c.Close()
	had, err := c.DBSize(ctx).Result()
	if err = cmp.Or(err, start()); err != nil {
		return 0, err
	}
	var began time.Time
	for {
		has, err := c.DBSize(ctx).Result()
		switch {
		case err != nil:
			return 0, err
		case has >= int64(s.written) && began.IsZero():
			return 0, errors.New("all keys came at once: raise --keys")
		case has >= int64(s.written):
			return float64(has-had) / time.Since(began).Seconds(), nil
		case has > had && began.IsZero():
			began, had = time.Now(), has
		}
		if err := wait.For(ctx, 5*time.Millisecond); err != nil {
			return 0, fmt.Errorf("%d of %d keys came: %w\n%s",
				has, s.written, err, s.started[len(s.started)-1].LogTail())
		}
	}
}
