package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/test/bench/keyload"
	"github.com/zankv/zankv/cli/test/bench/volume"
	"github.com/zankv/zankv/cluster/datanode/config"
)

const volumeName, volumeValue = "volume", 1000

// volumeJob is work beside which light clients are measured. aim is their p99 in ms.
type volumeJob struct {
	name string
	aim  float64
	// load has no clients if the job is no load. history is only for ZanKV.
	load    keyload.Mix
	history bool
	// backup is a directory to restore from. If it is set, the job lasts as long as the restore.
	backup string
}

func (o *Options) volumeMix(keys, clients, pipeline int, every time.Duration, operation string) keyload.Mix {
	return keyload.Mix{
		Data: keyload.Data{Keys: keys, ValueBytes: volumeValue}, Operations: []string{operation},
		Clients: clients, Pipeline: pipeline, Every: every, Duration: 5 * o.Each,
	}
}

func (o *Options) volumeJobs() []volumeJob {
	const endless = 1 << 40
	steady := o.volumeMix(endless, 20, 10, 20*time.Millisecond, setString)
	steady.Duration *= 3 // so that it includes a compaction
	return []volumeJob{
		{name: "nothing", aim: 50},
		{name: "history", aim: 20, history: true},
		{name: "batch reads", aim: 20, load: o.volumeMix(o.Keys, 8, 500, 0, "GET s:{k}")},
		{name: "batch overwrites", aim: 20, load: o.volumeMix(o.Keys, 8, 500, 0, setString)},
		{name: "new keys at 10 MB/s", aim: 20, load: steady},
		{name: "a bulk load", aim: 50, load: o.volumeMix(endless, 8, 500, 0, setString)},
	}
}

// volumeSection measures what background work and heavy clients cost the others on a network disk.
func volumeSection(o *Options) Section {
	s := Section{Name: volumeName, About: "p99 of light clients beside a job, at 1 ms, 3000 operations and 125 MiB/s"}
	stores := []string{"zankv", "kvrocks-sync", "kvrocks"}
	for _, name := range stores {
		s.Measurements = append(s.Measurements, Measurement{
			Name: volumeName + "." + name, Turn: turnCold, Longer: time.Hour,
			Run: func(ctx context.Context) (Samples, error) {
				samples, err := measureOnVolume(ctx, *o, name, o.volumeJobs())
				named := Samples{}
				named.addBelow(volumeName+"."+name, samples)
				return named, err
			},
		})
	}
	for _, job := range o.volumeJobs() {
		for _, name := range stores {
			of := volumeName + "." + name + "." + job.name + "."
			s.Rows = append(s.Rows,
				Row{What: fmt.Sprintf("%s beside %s: a cached write, ms", name, job.name), Of: of + "write", AtMost: job.aim},
				Row{What: "  a cold read, ms", Of: of + "read", AtMost: job.aim})
			if job.load.Clients > 0 {
				s.Rows = append(s.Rows, Row{What: "  the job's commands/s", Of: of + "rps"})
			}
			if job.aim = 0; job.history {
				break
			}
		}
	}
	return s
}

// volumeStore is a server with light clients.
type volumeStore struct {
	largeServer
	o *Options
}

func measureOnVolume(ctx context.Context, o Options, name string, jobs []volumeJob) (_ Samples, err error) {
	v, err := volume.Mount(ctx, o.Dir, 4<<30+8*int64(o.Keys)*volumeValue)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, v.Close()) }()
	o.Dir = v.Dir
	return measureJobs(ctx, &o, name, jobs, v.Limit)
}

// measureJobs fills a new server, and runs each job there. limit switches the disk's limits.
func measureJobs(ctx context.Context, o *Options, name string, jobs []volumeJob, limit func(bool)) (Samples, error) {
	s := volumeStore{o: o, largeServer: newVolumeServer(o, name)}
	if err := s.Check(); err != nil {
		return nil, err
	}
	defer s.Stop()
	if err := s.Start(ctx); err != nil {
		return nil, err
	}
	if err := s.fill(ctx); err != nil {
		return nil, err
	}
	limit(true)
	defer limit(false)
	samples := Samples{}
	for _, job := range jobs {
		if job.history && name != "zankv" {
			continue
		}
		began := time.Now()
		r, err := s.beside(ctx, job)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", job.name, err)
		}
		samples.addBelow(job.name, Samples{
			"write": ms(r[0].P99), "read": ms(r[1].P99), "rps": r[2].PerSecond, "s": time.Since(began).Seconds(),
		})
	}
	return samples, nil
}

// newVolumeServer returns a server with 128 MiB of caches.
func newVolumeServer(o *Options, name string) largeServer {
	if name != "zankv" {
		settings := []string{"--rocksdb.block_cache_size", "128"}
		return &kvrocksServer{o: o, settings: settings, syncs: name == "kvrocks-sync"}
	}
	return &raftGroup{o: o, nodes: 1, configure: func(_ int, c *config.Config) {
		c.MemoryBytes, c.RowCacheBytes, c.RocksDB.BlockCache, c.WALMaxDiskBytes = 2<<30, 64<<20, 64<<20, 0
	}}
}

// fill writes the keys.
func (s *volumeStore) fill(ctx context.Context) error {
	err := s.o.volumeMix(s.o.Keys, 8, 64, 0, setString).Each(ctx, s.serving().addr)
	if err == nil {
		err = filled(ctx, s.largeServer)
	}
	return cmp.Or(err, rested(ctx, s.serving().PID()), syncFiles(s.serving().dir))
}

// syncFiles writes all changed files of a directory's file system to the disk.
func syncFiles(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(unix.Syncfs(int(dir.Fd())), dir.Close())
}

// beside runs a job, and returns the results of the light writers, of the light readers and of the job.
func (s *volumeStore) beside(ctx context.Context, job volumeJob) (results [3]keyload.Result, err error) {
	const clients, every = 20, 100 * time.Millisecond
	loads := []keyload.Mix{
		s.o.volumeMix(100, clients, 1, every, "INCR hot:{k}"), s.o.volumeMix(s.o.Keys, clients, 1, every, "GET s:{k}"),
	}
	lasts := max(loads[0].Duration, job.load.Duration)
	if job.load.Clients > 0 {
		loads = append(loads, job.load)
	}
	if job.backup != "" {
		lasts = time.Hour
	}
	meanwhile, cancel := context.WithTimeout(ctx, lasts)
	defer cancel()
	var group errgroup.Group
	for i, load := range loads {
		group.Go(func() (err error) {
			load.Duration, load.Ended = lasts, func() bool { return meanwhile.Err() != nil }
			results[i], err = load.Run(ctx, s.serving().addr)
			return err
		})
	}
	if job.history {
		group.Go(func() error { return s.searchLog(meanwhile) })
	}
	if job.backup != "" {
		group.Go(func() error {
			defer cancel()
			_, _, err := s.o.measured(meanwhile, s.o.binaries().Restore,
				"--nodes", s.grpc(), "--qps", "0", "--data", job.backup)
			return err
		})
	}
	for again := true; again; again = wait.For(meanwhile, time.Second) == nil {
		uncacheAll(s.serving().dir)
	}
	err = group.Wait()
	return results, err
}

func (s *volumeStore) grpc() string { return s.largeServer.(*raftGroup).cluster.Nodes[0].GRPC() }

// searchLog searches the whole log again and again, until ctx ends.
func (s *volumeStore) searchLog(ctx context.Context) error {
	for {
		out, err := exec.CommandContext(ctx, s.o.ZankvCDC, "history", "s:7", "--nodes", s.grpc()).CombinedOutput()
		if ctx.Err() != nil {
			return nil
		} else if err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
	}
}

// uncacheAll drops a directory's files from the page cache. Files come and go meanwhile, so it ignores errors.
func uncacheAll(dir string) {
	_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
		if f, err := os.Open(path); err == nil {
			_ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)
			_ = f.Close()
		}
		return nil
	})
}
