package bench

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cluster/datanode/config"
)

// Soak runs a cluster of three processes for a long time under a steady load: all types, keys that
// expire, large values, clients that read slowly, and a changefeed. The load uses the same keys
// again and again. So after some minutes nothing should grow any more: Soak returns an error if
// the last minute took more time, memory or disk space than the fifth.
func Soak(ctx context.Context, o Options, lasting time.Duration) (err error) {
	if o.Dir, err = os.MkdirTemp(o.Dir, "zankv-soak-"); err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(o.Dir) }()
	dir, err := filepath.Abs(o.Dir)
	if err != nil {
		return err
	}
	o.say("start 3 nodes")
	c, err := o.startCluster(ctx, "nodes", processes.Options{
		Nodes: 3, Partitions: localPartitions, Replicas: 3,
		// The log's cap and the caches are so small that they are full after the fourth minute. Whatever
		// grows after that is a leak.
		Configure: func(_ int, c *config.Config) {
			c.WALMaxDiskBytes = 128 << 20
			c.RowCacheBytes, c.RocksDB.BlockCache = 32<<20, 16<<20
		},
	})
	if err != nil {
		return err
	}
	defer c.Kill()
	_, err = processes.Output(ctx, o.ZankvCDC, "changefeed", "create", "-c", "soak", "--namespace", localNamespace,
		"--nodes", strings.Join(c.GRPCAddrs(), ","), "--sink-uri", "file://"+filepath.Join(dir, "archive")+"?compression=zstd&keep-bytes=256MiB")
	if err != nil {
		return err
	}
	s := &soaking{o: &o, c: c}
	for i := range s.clients {
		s.clients[i] = redis.NewClient(&redis.Options{Addr: s.address(i)})
		defer func() { _ = s.clients[i].Close() }()
		if err := s.setLarge(ctx, i); err != nil {
			return err
		}
	}
	if err := s.createGroups(ctx); err != nil {
		return err
	}
	loaded, stop := context.WithCancel(ctx)
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	for i := range soakClients {
		clients.Go(func() { s.client(loaded, i) })
		clients.Go(func() { s.slowReader(loaded, i) })
	}
	return s.watch(ctx, lasting)
}

// soakClients is the number of clients that write, and also that of those that read slowly.
const soakClients = 4

type soaking struct {
	o        *Options
	c        *processes.Cluster
	clients  [soakClients]*redis.Client
	failures atomic.Int64
	mu       struct {
		sync.Mutex
		took []time.Duration // times of small SETs since the last look
	}
}

// figures describe one part of the run, usually a minute.
type figures struct{ median, memory, disk float64 } // ms, MiB, MiB

// The figures of a part that count as grown. Times depend on what else the machine does, and on
// whether a compaction runs.
const latencyGrown, sizeGrown = 2, 1.25

func (f figures) grown(since figures) (errs []error) {
	for _, g := range []struct {
		what      string
		now, then float64
		most      float64
	}{
		{"median time of a SET, ms", f.median, since.median, latencyGrown},
		{"memory of the nodes, MiB", f.memory, since.memory, sizeGrown},
		{"disk space of the nodes, MiB", f.disk, since.disk, sizeGrown},
	} {
		if g.now > g.then*g.most {
			errs = append(errs, fmt.Errorf("%s: has grown from %s to %s", g.what, number(g.then), number(g.now)))
		}
	}
	return errs
}

// watch prints the figures of each minute, and compares the last with the fifth. A run of less than
// ten minutes has shorter ones.
func (s *soaking) watch(ctx context.Context, lasting time.Duration) error {
	minute := min(time.Minute, lasting/10)
	var fifth, last figures
	for n := 1; time.Duration(n)*minute <= lasting; n++ {
		if err := wait.For(ctx, minute); err != nil {
			return err
		}
		var err error
		if last, err = s.look(); err != nil {
			return err
		}
		s.o.say("%s: SET %s ms, memory %s MiB, disk %s MiB, %d errors", time.Duration(n)*minute, number(last.median), number(last.memory),
			number(last.disk), s.failures.Load())
		if n == 5 {
			fifth = last
		}
	}
	return errors.Join(last.grown(fifth)...)
}

func (s *soaking) look() (f figures, err error) {
	s.mu.Lock()
	took := s.mu.took
	s.mu.took = nil
	s.mu.Unlock()
	if len(took) == 0 {
		return f, errors.New("no SET has succeeded")
	}
	slices.Sort(took)
	f.median = float64(took[len(took)/2].Microseconds()) / 1000
	for _, n := range s.c.Nodes {
		memory, merr := n.Memory()
		disk, derr := size(n.Config.DataDir)
		f.memory, f.disk, err = f.memory+inMiB(memory.Resident), f.disk+disk, errors.Join(err, merr, derr)
	}
	return f, err
}

// address returns the address of a client's node.
func (s *soaking) address(client int) string {
	return s.c.Nodes[client%len(s.c.Nodes)].Bound(localNamespace)
}

// client runs a mix of commands, a few hundred each second, until ctx ends.
func (s *soaking) client(ctx context.Context, number int) {
	client := s.clients[number]
	random := rand.New(rand.NewPCG(uint64(number), 0))
	for n := 0; wait.For(ctx, 4*time.Millisecond) == nil; n++ {
		began := time.Now()
		err := client.Set(ctx, fmt.Sprint("soak:", random.IntN(10_000)), value, 0).Err()
		took := time.Since(began)
		if err == nil {
			s.mu.Lock()
			s.mu.took = append(s.mu.took, took)
			s.mu.Unlock()
			_, err = client.Pipelined(ctx, func(p redis.Pipeliner) error { soakTypes(ctx, p, random); return nil })
		}
		if err == nil {
			err = soakStream(ctx, client, fmt.Sprint("soak:stream:", random.IntN(soakStreams)))
		}
		if err == nil && n%250 == 0 {
			err = s.setLarge(ctx, number)
		}
		if err != nil && ctx.Err() == nil {
			s.failures.Add(1)
			s.o.say("a client got %q", err)
		}
	}
}

const largeValue = 1 << 20

func largeKey(number int) string { return fmt.Sprint("soak:large:", number) }

func (s *soaking) setLarge(ctx context.Context, number int) error {
	return s.clients[number].Set(ctx, largeKey(number), strings.Repeat(value, largeValue/len(value)), 0).Err()
}

// soakTypes changes a key of each type but streams. Every collection stays below some hundred
// elements.
func soakTypes(ctx context.Context, p redis.Pipeliner, random *rand.Rand) {
	key := func(kind string) string { return fmt.Sprint("soak:", kind, ":", random.IntN(200)) }
	element := func() string { return fmt.Sprint(random.IntN(200)) }
	p.Set(ctx, fmt.Sprint("soak:brief:", random.IntN(50_000)), value, time.Duration(1+random.IntN(20))*time.Second)
	p.Incr(ctx, key("count"))
	p.SetBit(ctx, key("bits"), int64(random.IntN(100_000)), random.IntN(2))
	p.PFAdd(ctx, key("unique"), element())
	p.HSet(ctx, key("hash"), element(), value)
	p.HDel(ctx, key("hash"), element())
	p.SAdd(ctx, key("set"), element())
	p.SRem(ctx, key("set"), element())
	p.ZAdd(ctx, key("ranking"), redis.Z{Score: random.Float64(), Member: element()})
	p.ZRemRangeByRank(ctx, key("ranking"), 100, -1)
	list := key("list")
	p.RPush(ctx, list, value)
	p.LTrim(ctx, list, -100, -1)
}

// There are so many streams, each with a consumer group of this name.
const (
	soakStreams = 50
	soakGroup   = "readers"
)

func (s *soaking) createGroups(ctx context.Context) error {
	for i := range soakStreams {
		if err := s.clients[0].XGroupCreateMkStream(ctx, fmt.Sprint("soak:stream:", i), soakGroup, "0").Err(); err != nil {
			return err
		}
	}
	return nil
}

// soakStream adds an entry to a stream, which keeps a hundred, and reads and acknowledges what is
// new for the group.
func soakStream(ctx context.Context, client *redis.Client, stream string) error {
	if err := client.XAdd(ctx, &redis.XAddArgs{Stream: stream, MaxLen: 100, Values: []string{"field", value}}).Err(); err != nil {
		return err
	}
	read, err := client.XReadGroup(ctx, &redis.XReadGroupArgs{Group: soakGroup, Consumer: "one", Streams: []string{stream, ">"}, Block: -1}).Result()
	if err != nil || len(read) == 0 {
		if errors.Is(err, redis.Nil) { // another client was faster
			return nil
		}
		return err
	}
	var ids []string
	for _, entry := range read[0].Messages {
		ids = append(ids, entry.ID)
	}
	return client.XAck(ctx, stream, soakGroup, ids...).Err()
}

// slowReader asks for a large value again and again, and takes some seconds to read it.
func (s *soaking) slowReader(ctx context.Context, number int) {
	conn, err := net.Dial("tcp", s.address(number))
	if err == nil {
		defer conn.Close()
		defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	}
	buf := make([]byte, 64<<10)
	for err == nil {
		_, err = fmt.Fprintf(conn, "GET %s\r\n", largeKey(number))
		for read := 0; err == nil && read < largeValue; {
			var n int
			n, err = conn.Read(buf)
			read += n
			_ = wait.For(ctx, 200*time.Millisecond)
		}
	}
	if ctx.Err() == nil {
		s.failures.Add(1)
		s.o.say("a client that reads slowly got %q", err)
	}
}
