package bench

import (
	"cmp"
	"context"
	"net"
	"strconv"
	"time"
)

func copyValkey(ctx context.Context, s *farScene, shape bulkShape) (time.Duration, error) {
	return copyToReplica(ctx, shape, func(site int) (*farServer, error) {
		return s.startRedis(ctx, site, s.o.valkey("server"))
	})
}

// copyKvrocksFiles has a primary that has dropped the start of its log, as any does after some
// hours. A data set that fits into one memtable is still in the log.
func copyKvrocksFiles(ctx context.Context, s *farScene, shape bulkShape) (time.Duration, error) {
	return copyKvrocks(ctx, s, shape)
}

// replayKvrocksLog has a young primary with the default retention. It sends each write again.
func replayKvrocksLog(ctx context.Context, s *farScene, shape bulkShape) (time.Duration, error) {
	return copyKvrocks(ctx, s, shape, "--rocksdb.wal_ttl_seconds", "10800", "--rocksdb.wal_size_limit_mb", "16384")
}

func copyKvrocks(ctx context.Context, s *farScene, shape bulkShape, settings ...string) (time.Duration, error) {
	o := *s.o
	o.Dir = s.dir
	return copyToReplica(ctx, shape, func(site int) (*farServer, error) {
		end := s.line.Ends[site]
		k := &kvrocksServer{o: &o, settings: append([]string{"--bind", end.Address}, settings...)}
		k.wrap = func(int) []string { return end.Wrapper }
		if err := k.Start(ctx); err != nil {
			return nil, err
		}
		s.started = append(s.started, k.process)
		return &farServer{Process: k.process, end: end, redis: net.JoinHostPort(end.Address, strconv.Itoa(k.port))}, nil
	})
}

// copyToReplica fills a primary, and returns the time until a new replica serves the data.
func copyToReplica(ctx context.Context, shape bulkShape,
	start func(site int) (*farServer, error)) (time.Duration, error) {
	primary, err := start(fromSite)
	if err != nil {
		return 0, err
	}
	replica, err := start(toSite)
	if err = cmp.Or(err, shape.fill(ctx, primary), primary.do(ctx, "SET", "last", "")); err != nil {
		return 0, err
	}
	host, port, _ := net.SplitHostPort(primary.redis)
	began := time.Now()
	if err := replica.do(ctx, "SLAVEOF", host, port); err != nil {
		return 0, err
	}
	// Kvrocks has no current count of its keys. The last write shows only when all others do.
	c := replica.client()
	defer c.Close()
	err = await(ctx, replica.Process, func() bool { return c.Exists(ctx, "last").Val() == 1 })
	return time.Since(began), err
}

// loadValkey returns the time from a restart of Valkey until it serves the keys of its dump.
func loadValkey(ctx context.Context, s *farScene, shape bulkShape) (time.Duration, error) {
	v, err := s.startRedis(ctx, toSite, s.o.valkey("server"))
	if err != nil {
		return 0, err
	}
	if err := cmp.Or(shape.fill(ctx, v), v.do(ctx, "SAVE")); err != nil {
		return 0, err
	}
	v.Kill()
	began := time.Now()
	if err := v.StartUntil(ctx, "Server initialized"); err != nil { // it listens, and is about to load
		return 0, err
	}
	err = v.awaitKeys(ctx, shape.keys)
	return time.Since(began), err
}

func (v *farServer) do(ctx context.Context, command ...any) error {
	c := v.client()
	defer c.Close()
	return c.Do(ctx, command...).Err()
}
