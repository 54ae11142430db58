package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/zankv/zankv/cli/test/bench/keyload"
	"github.com/zankv/zankv/cli/test/processes"
)

// The data of a bulk path always crosses the line from the first site to the second.
const fromSite, toSite = 0, 1

// fill writes each key once, and waits until the server is idle.
func (s bulkShape) fill(ctx context.Context, to *farServer) error {
	command := "SET key:{k} {v}"
	if s.fields > 0 {
		command = "HSET key:{k}"
		for i := range s.fields {
			command += fmt.Sprintf(" field%d {v}", i)
		}
	}
	load := keyload.Mix{
		Data: keyload.Data{Keys: s.keys, ValueBytes: s.valueBytes}, Operations: []string{command},
		Clients: 4, Pipeline: 500 / max(1, s.fields), Dial: to.end.Dial,
	}
	return cmp.Or(load.Each(ctx, to.redis), rested(ctx, to.PID()))
}

// bulkSource has a shape's data in the forms that one build's paths start from.
type bulkSource struct {
	bulkShape
	build
	sites  *farLine
	scene  *farScene  // nil until a path needs the cluster
	server *farServer // likewise
}

func (b *bulkSource) newScene() (*farScene, error) {
	s, err := b.sites.newScene(b.o)
	if err == nil {
		s.keys, s.partitions, s.replicas = b.keys, b.partitions, b.replicas
	}
	return s, err
}

// play runs a path in a scene of its own.
func (b *bulkSource) play(ctx context.Context,
	run func(context.Context, *farScene, *bulkSource) (Samples, error)) (Samples, error) {
	s, err := b.newScene()
	if err != nil {
		return nil, err
	}
	defer s.end()
	return run(ctx, s, b)
}

// cluster returns a cluster with the data. The first call starts and fills it.
func (b *bulkSource) cluster(ctx context.Context) (_ *farServer, err error) {
	if b.scene != nil {
		return b.server, nil
	}
	if b.scene, err = b.newScene(); err != nil {
		return nil, err
	}
	if b.server, err = b.scene.startCluster(ctx, fromSite); err != nil {
		return nil, err
	}
	return b.server, b.fill(ctx, b.server)
}

// backup returns the directory of a backup of the data. It stays for the later rounds.
func (b *bulkSource) backup(ctx context.Context) (string, error) {
	dir := filepath.Join(b.sites.o.Dir, b.bulkShape.name+"-backup-"+b.build.name)
	if _, err := os.Stat(dir); err == nil {
		return dir, nil
	}
	c, err := b.cluster(ctx)
	if err != nil {
		return "", err
	}
	backup := b.scene.process(fromSite, b.o.binaries().Backup, "--nodes", c.grpc, "--qps", "0", "--data-dir", dir)
	_, _, err = backup.Measure(ctx)
	return dir, err
}

func (b *bulkSource) end() {
	if b.scene != nil {
		b.scene.end()
	}
}

func syncDirectly(ctx context.Context, s *farScene, from *bulkSource) (Samples, error) {
	return fullSync(ctx, s, from, "")
}

// fullSync fills a new standby. It goes through a topic of Kafka unless that is empty.
func fullSync(ctx context.Context, s *farScene, from *bulkSource, topic string) (Samples, error) {
	source, err := from.cluster(ctx)
	if err != nil {
		return nil, err
	}
	target, err := s.startCluster(ctx, toSite, "--syncer-write-only")
	if err != nil {
		return nil, err
	}
	t := transfer{source: source, target: target, endless: true}
	t.tools = append(t.tools, s.syncer(fromSite, source.grpc, cmp.Or(topic, target.grpc)))
	if topic != "" {
		t.tools = append(t.tools, s.syncer(toSite, topic, target.grpc))
	}
	return t.measure(ctx, s)
}

func restoreBackup(ctx context.Context, s *farScene, from *bulkSource) (Samples, error) {
	dir, err := from.backup(ctx)
	if err != nil {
		return nil, err
	}
	target, err := s.startCluster(ctx, toSite)
	if err != nil {
		return nil, err
	}
	tool := s.process(fromSite, s.o.binaries().Restore, "--nodes", target.grpc, "--qps", "0", "--data", dir)
	return transfer{target: target, tools: []*processes.Process{tool}}.measure(ctx, s)
}

func importRedis(ctx context.Context, s *farScene, from *bulkSource) (Samples, error) {
	source, err := s.startRedis(ctx, fromSite, s.o.RedisServer)
	if err != nil {
		return nil, err
	}
	target, err := s.startCluster(ctx, toSite)
	if err = cmp.Or(err, from.fill(ctx, source)); err != nil {
		return nil, err
	}
	tool := s.process(fromSite, s.o.ZankvCDC,
		"import", "--source", "redis://"+source.redis, "--nodes", target.grpc, "--dir", s.dir)
	return transfer{source: source, target: target, tools: []*processes.Process{tool}, endless: true}.measure(ctx, s)
}

func tailLog(ctx context.Context, s *farScene, from *bulkSource) (Samples, error) {
	source, err := from.cluster(ctx)
	if err != nil {
		return nil, err
	}
	tool := s.process(toSite, s.o.ZankvCDC, "tail", "--nodes", source.grpc, "--from", "earliest")
	if tool.Stdout, err = os.OpenFile(os.DevNull, os.O_WRONLY, 0); err != nil {
		return nil, err
	}
	defer tool.Stdout.Close()
	return transfer{source: source, tools: []*processes.Process{tool}}.measure(ctx, s)
}

// transfer is the programs of a bulk path. Its tools haven't started yet.
type transfer struct {
	source, target *farServer // either may be nil
	tools          []*processes.Process
	// endless says that the tools follow their source until they are killed.
	endless bool
}

// measure runs the tools. The CPU time and the bytes are those of all programs, and include the
// compactions that follow.
func (t transfer) measure(ctx context.Context, s *farScene) (Samples, error) {
	var servers []int
	for _, server := range []*farServer{t.source, t.target} {
		if server != nil {
			servers = append(servers, server.PID())
		}
	}
	before, err := settledCounters(ctx, s.dir, servers)
	if err != nil {
		return nil, err
	}
	samples, err := t.run(ctx, s.keys)
	if err != nil {
		return nil, err
	}
	after, err := settledCounters(ctx, s.dir, servers)
	for _, counter := range []string{"us", "bytes"} {
		samples[counter] = (after[counter] - before[counter]) / float64(s.keys)
	}
	if err != nil || t.target == nil {
		return samples, err
	}
	memory, err := t.target.Memory()
	samples["target.mib"] = inMiB(memory.Peak)
	return samples, err
}

// run returns the throughput and the memory of each tool. All tools have ended by then.
func (t transfer) run(ctx context.Context, keys int) (Samples, error) {
	running, stop := context.WithCancel(ctx)
	defer stop()
	group, running := errgroup.WithContext(running)
	peaks, began := make([]int64, len(t.tools)), time.Now()
	for i, tool := range t.tools {
		group.Go(func() (err error) {
			_, peaks[i], err = tool.Measure(running)
			return err
		})
	}
	var err error
	if t.endless {
		err = t.target.awaitKeys(running, keys)
	} else {
		err = group.Wait()
	}
	samples := Samples{"rps": float64(keys) / time.Since(began).Seconds()}
	stop()
	if ended := group.Wait(); !errors.Is(ended, context.Canceled) {
		err = cmp.Or(ended, err) // a tool has failed, which also ends the wait for the keys
	}
	for i, peak := range peaks {
		samples[fmt.Sprintf("tool%d.mib", i)] = inMiB(peak)
	}
	if err == nil && t.target != nil {
		err = t.target.checkKeys(ctx, keys)
	}
	return samples, err
}

// awaitKeys returns when the server has so many keys.
func (v *farServer) awaitKeys(ctx context.Context, keys int) error {
	c := v.client()
	defer c.Close()
	return await(ctx, v.Process, func() bool { return c.DBSize(ctx).Val() >= int64(keys) })
}

func (v *farServer) checkKeys(ctx context.Context, want int) error {
	c := v.client()
	defer c.Close()
	got, err := c.DBSize(ctx).Result()
	if err == nil && got != int64(want) {
		err = fmt.Errorf("the target has %d keys, want %d", got, want)
	}
	return err
}

// settledCounters is processCounters when the servers are idle and their files are on the disk. It
// adds the CPU time of this process's ended children, which is how the tools are counted.
func settledCounters(ctx context.Context, dir string, servers []int) (Samples, error) {
	var children unix.Rusage
	err := cmp.Or(rested(ctx, servers...), syncFiles(dir), unix.Getrusage(unix.RUSAGE_CHILDREN, &children))
	if err != nil {
		return nil, err
	}
	used, err := processCounters(dir, servers...)
	if err == nil {
		used["us"] += float64(children.Utime.Nano()+children.Stime.Nano()) / 1000
	}
	return used, err
}
