package bench

import (
	"context"
	"os"
	"path/filepath"
	"strings"

	"github.com/zankv/zankv/cli/test/processes"
)

// redisServer is the redis-server that everything is compared with. It syncs each write to its
// append-only file before it answers. Snapshots and rewrites of that file are off, because they
// would slow it down now and then.
type redisServer struct {
	o     *Options
	p     *processes.Redis // nil before Start
	route *redisRoute
}

var syncEachWrite = []string{"--appendonly", "yes", "--appendfsync", "always", "--auto-aof-rewrite-percentage", "0"}

func newRedisServer(o *Options) *redisServer {
	s := &redisServer{o: o}
	s.route = &redisRoute{o: o, name: "redis", rate: map[load]float64{},
		targets: plainTarget(s.port), alive: func() error { return s.p.Alive() }}
	return s
}

func (s *redisServer) Name() string { return "redis-server, appendfsync always" }

func (s *redisServer) Check() error {
	if err := binary(s.o.RedisServer, "install Debian's redis-server"); err != nil {
		return err
	}
	return binary(s.o.RedisBenchmark, "install Debian's redis-tools")
}

func (s *redisServer) Version(ctx context.Context) (string, error) {
	out, err := version(ctx, s.o.RedisServer)
	if fields := strings.Fields(out); len(fields) > 2 {
		return "redis-server " + fields[2], err
	}
	return out, err
}

func (s *redisServer) Start(ctx context.Context) (err error) {
	dir := filepath.Join(s.o.Dir, "redis")
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, startLimit)
	defer cancel()
	s.p, err = processes.StartRedis(ctx, s.o.RedisServer, dir, syncEachWrite...)
	return err
}

func (s *redisServer) port() int    { return s.p.Port }
func (s *redisServer) addr() string { return s.p.Addr() }

func (s *redisServer) Stop() {
	if s.p != nil {
		stopProcess(s.p.Process)
	}
}
