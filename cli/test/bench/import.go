package bench

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cli/test/processes"
)

const (
	importMemory = 256  // MiB
	importPause  = 1000 // ms
	importKey    = "key:__rand_int__"
)

// importSection measures zankv-cdc import from a redis-server into one node.
func importSection(o *Options) Section {
	small := &importing{o: o, name: "import.small", keys: o.Keys / 10}
	usual := &importing{o: o, name: "import.usual", keys: o.Keys, compares: true}
	return Section{
		Name: "import", About: "from redis-server into 1 node with 4 partitions", Systems: []System{usual},
		Measurements: []Measurement{small.measurement(), usual.measurement()},
		Rows: []Row{
			{What: "first copy / restore of the same dump, keys/s", Of: "import.usual.copy.rps",
				Over: "import.usual.restore.rps", AtLeast: 0.9},
			{What: "the same with the time for making the dump", Of: "import.usual.whole.rps",
				Over: "import.usual.saved.rps"},
			{What: "following / pipelined SETs sent directly, /s", Of: "import.usual.follow.rps",
				Over: "import.usual.direct.rps", AtLeast: 0.7},
			{What: "pause at the cutover, a tenth of the keys, ms", Of: "import.small.pause.ms", AtMost: importPause},
			{What: "pause at the cutover, ms", Of: "import.usual.pause.ms", AtMost: importPause},
			{What: "whole cutover, s", Of: "import.usual.cutover.s"},
			{What: "memory of the importer, MiB", Of: "import.usual.mib", AtMost: importMemory},
		},
	}
}

func largeImportSection(o *Options) Section {
	large := &importing{o: o, name: "import.large", keys: 10 * o.Keys}
	return Section{
		Name: "import-large", About: "the same with ten times the keys", Systems: []System{large},
		Measurements: []Measurement{large.measurement()},
		Rows: []Row{
			{What: "first copy, keys/s", Of: "import.large.copy.rps"},
			{What: "pause at the cutover, ms", Of: "import.large.pause.ms", AtMost: importPause},
			{What: "whole cutover, s", Of: "import.large.cutover.s"},
			{What: "memory of the importer, MiB", Of: "import.large.mib", AtMost: importMemory},
		},
	}
}

// importing is an import of some keys. Its processes run only during a measurement.
type importing struct {
	o    *Options
	name string
	keys int
	// compares adds the measurements of restore, of direct writes, and of following.
	compares bool

	dir      string
	source   *processes.Redis
	from, to *redis.Client
	samples  Samples
}

func (m *importing) Name() string { return "zankv-cdc import" }

func (m *importing) Check() error {
	return errors.Join(built(m.o.Zankv, m.o.ZankvCDC, m.o.binaries().Restore), newRedisServer(m.o).Check())
}

func (m *importing) Version(ctx context.Context) (string, error) { return version(ctx, m.o.ZankvCDC) }
func (m *importing) Start(context.Context) error                 { return nil }
func (m *importing) Stop()                                       {}

func (m *importing) measurement() Measurement {
	const perKey = 200 * time.Microsecond
	return Measurement{Name: m.name, Turn: turnBackup, Run: m.measure, Longer: time.Duration(m.keys) * perKey}
}

func (m *importing) note(name string, value float64) { m.samples[m.name+"."+name] = value }

func (m *importing) measure(ctx context.Context) (_ Samples, err error) {
	m.samples = Samples{}
	if m.dir, err = os.MkdirTemp(m.o.Dir, "import-"); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(m.dir)) }()
	m.source, err = processes.StartRedis(ctx, m.o.RedisServer, m.dir,
		"--repl-diskless-sync-delay", "0", "--client-output-buffer-limit", "replica 0 0 0")
	if err != nil {
		return nil, err
	}
	defer m.source.Kill()
	m.from = patientClient(m.source.Addr())
	defer m.from.Close()
	if err := fillKeys(ctx, target{port: m.source.Port, key: importKey}, 0, m.keys); err != nil {
		return nil, err
	}
	if m.compares {
		err = m.withNode(ctx, m.restoreAndWrite)
	}
	if err == nil {
		err = m.withNode(ctx, m.importAll)
	}
	return m.samples, err
}

func patientClient(address string) *redis.Client {
	return redis.NewClient(&redis.Options{Addr: address, MaxRetries: -1, ReadTimeout: startLimit})
}

func (m *importing) withNode(ctx context.Context, do func(context.Context, *zankvLocal) error) (err error) {
	z := newZankvLocal(m.o, "import", 1, 1)
	defer func() {
		z.Stop()
		err = errors.Join(err, os.RemoveAll(filepath.Join(m.o.Dir, z.name)))
	}()
	if err := z.Start(ctx); err != nil {
		return err
	}
	m.to = patientClient(z.addr())
	defer m.to.Close()
	return do(ctx, z)
}

// write sends as many random SETs as there are keys.
func (m *importing) write(ctx context.Context, port int) (result, error) {
	return (&redisRoute{o: m.o}).runOne(ctx, maxRate, target{port: port, key: importKey}, m.keys, m.keys)
}

func (m *importing) restoreAndWrite(ctx context.Context, z *zankvLocal) error {
	began := time.Now()
	if err := m.from.Save(ctx).Err(); err != nil {
		return err
	}
	seconds, _, err := m.o.measured(ctx, m.o.binaries().Restore, "-lookup", z.grpc()[0], "-ns", localNamespace,
		"-data", filepath.Join(m.dir, "dump.rdb"), "-qps", "0")
	if err != nil {
		return err
	}
	m.note("saved.rps", float64(m.keys)/time.Since(began).Seconds())
	direct, err := m.write(ctx, z.port())
	m.note("restore.rps", float64(m.keys)/seconds)
	m.note("direct.rps", direct.rps)
	return err
}

// importAll times the first copy from the importer's start on, and from when the dump is on its disk.
func (m *importing) importAll(ctx context.Context, z *zankvLocal) error {
	line := []string{"import", "--source", "redis://" + m.source.Addr(), "--nodes", z.grpc()[0], "--dir", m.dir}
	importer := m.o.newProcess("importer", m.o.ZankvCDC, line...)
	began := time.Now()
	if err := importer.Start(); err != nil {
		return err
	}
	defer importer.Kill()
	most, err := importer.MemoryDuring(func() error {
		if err := await(ctx, importer, m.hasDump); err != nil {
			return err
		}
		dumped := time.Now()
		if err := await(ctx, importer, func() bool { return m.to.DBSize(ctx).Val() == int64(m.keys) }); err != nil {
			return err
		}
		m.note("copy.rps", float64(m.keys)/time.Since(dumped).Seconds())
		m.note("whole.rps", float64(m.keys)/time.Since(began).Seconds())
		if m.compares {
			if err := m.follow(ctx, importer); err != nil {
				return err
			}
		}
		return m.cutOver(ctx, append(line, "--cutover"))
	})
	m.note("mib", inMiB(most.Peak))
	return err
}

// hasDump reports whether the importer's spool has begun, which it does behind the dump.
func (m *importing) hasDump() bool {
	found, _ := filepath.Glob(filepath.Join(m.dir, "*", "spools", "0", "head.json")) // the pattern is valid
	return len(found) > 0
}

func await(ctx context.Context, p *processes.Process, done func() bool) error {
	for !done() {
		if err := errors.Join(p.Alive(), wait.For(ctx, 20*time.Millisecond)); err != nil {
			return err
		}
	}
	return nil
}

// follow lets commands pile up at the source, and measures how fast the importer takes them.
func (m *importing) follow(ctx context.Context, importer *processes.Process) error {
	importer.Signal(syscall.SIGSTOP)
	if _, err := m.write(ctx, m.source.Port); err != nil {
		return err
	}
	var ends []string // some for each partition
	for i := range 16 * localPartitions {
		ends = append(ends, "end:"+strconv.Itoa(i))
		if err := m.from.Set(ctx, ends[i], "", 0).Err(); err != nil {
			return err
		}
	}
	began := time.Now()
	importer.Signal(syscall.SIGCONT)
	err := await(ctx, importer, func() bool { return m.to.Exists(ctx, ends...).Val() == int64(len(ends)) })
	m.note("follow.rps", float64(m.keys)/time.Since(began).Seconds())
	return err
}

// cutOver measures the longest pause of a client that sends ten SETs every millisecond. When the source refuses
// them, it turns to the namespace.
func (m *importing) cutOver(ctx context.Context, line []string) error {
	group, ctx := errgroup.WithContext(ctx)
	var took, longest time.Duration
	group.Go(func() error {
		began := time.Now()
		_, err := processes.Output(ctx, m.o.ZankvCDC, line...)
		took = time.Since(began)
		return err
	})
	group.Go(func() error {
		for c, last := m.from, time.Now(); wait.For(ctx, time.Millisecond) == nil; {
			_, err := c.Pipelined(ctx, func(p redis.Pipeliner) error {
				for range 10 {
					p.Set(ctx, target{key: importKey}.name(rand.IntN(m.keys)), last.UnixNano(), 0)
				}
				return nil
			})
			// Redis checks its fence before its pause, so it may refuse a write before the namespace is open.
			if redis.HasErrorPrefix(err, "NOREPLICAS") || redis.HasErrorPrefix(err, "The cluster is only allowing syncer write") {
				c = m.to
				continue
			}
			if longest, last = max(longest, time.Since(last)), time.Now(); err != nil || c == m.to {
				return err
			}
		}
		return fmt.Errorf("the writer hasn't moved: %w", ctx.Err())
	})
	err := group.Wait()
	m.note("cutover.s", took.Seconds())
	m.note("pause.ms", float64(longest.Milliseconds()))
	return err
}
