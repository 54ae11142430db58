package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/zankv/zankv/cli/test/processes"
	"github.com/zankv/zankv/cluster/engine/rocks"
)

// backupMemory is the most that backup and restore may use, in MiB, whatever the number of keys.
const backupMemory = 200

// maxRate is the load that gives a cluster's highest rate.
var maxRate = load{"SET", 50, 16}

// backupSection measures the commands backup and restore, each with new clusters of one node.
func backupSection(o *Options) Section {
	b := &backing{o: o, bin: o.binaries()}
	return Section{
		Name: "backup", About: "backup and restore without a limit, 1 node and 1 replica", Systems: []System{b},
		Measurements: []Measurement{{Name: "backup", Turn: turnBackup, Run: b.measure}},
		Rows: []Row{
			{What: "backup / scan of the same engines, keys/s", Of: "backup.save.rps", Over: "backup.scan.rps", AtLeast: 0.5},
			{What: "restore / pipelined SETs of the same, keys/s", Of: "backup.restore.rps", Over: "backup.write.rps", AtLeast: 0.8},
			{What: "SET beside a backup with -qps 20000 / alone, /s", Of: "backup.beside.rps", Over: "backup.alone.rps", AtLeast: 0.8},
			{What: "memory of backup, MiB", Of: "backup.save.mib", AtMost: backupMemory},
			{What: "memory of restore, MiB", Of: "backup.restore.mib", AtMost: backupMemory},
		},
	}
}

// besideRate is the speed that the manual gives to the nightly backup. Without a limit, a backup
// takes all processors that it can get.
const besideRate = "20000"

// backing runs the commands. It is a System without processes of its own.
type backing struct {
	o   *Options
	bin processes.Binaries
}

func (b *backing) Name() string { return "backup and restore" }

func (b *backing) Check() error { return built(b.o.Zankv, b.bin.Backup, b.bin.Restore) }

// Version returns that of backup, because all binaries are built together.
func (b *backing) Version(ctx context.Context) (string, error) { return version(ctx, b.bin.Backup) }

func (b *backing) Start(context.Context) error { return nil }
func (b *backing) Stop()                       {}

// measure fills a cluster, backs it up, restores the backup into another one, and scans the
// engines of the first.
func (b *backing) measure(ctx context.Context) (_ Samples, err error) {
	from, to := newZankvLocal(b.o, "backupa", 1, 1), newZankvLocal(b.o, "backupb", 1, 1)
	dir := filepath.Join(b.o.Dir, "backup")
	defer func() {
		for _, path := range []string{dir, filepath.Join(b.o.Dir, from.name), filepath.Join(b.o.Dir, to.name)} {
			err = errors.Join(err, os.RemoveAll(path))
		}
	}()
	s := Samples{}
	if err := b.save(ctx, from, dir, s); err != nil {
		return nil, err
	}
	if err := to.Start(ctx); err != nil {
		return nil, err
	}
	defer to.Stop()
	seconds, peak, err := b.o.measured(ctx, b.bin.Restore, "-lookup", to.grpc()[0], "-data", dir, "-qps", "0")
	s["backup.restore.rps"], s["backup.restore.mib"] = float64(b.o.Keys)/seconds, peak
	return s, err
}

// save fills a cluster and backs it up, with and without writers. Then it stops the cluster and
// scans its engines.
func (b *backing) save(ctx context.Context, z *zankvLocal, dir string, s Samples) error {
	if err := z.Start(ctx); err != nil {
		return err
	}
	defer z.Stop()
	began := time.Now()
	if err := z.direct.fill(ctx); err != nil {
		return err
	}
	s["backup.write.rps"] = float64(b.o.Keys) / time.Since(began).Seconds()
	args := []string{"-lookup", z.grpc()[0], "-ns", localNamespace}
	if err := b.beside(ctx, z, append(args, "-qps", besideRate, "-data_dir", dir+"-beside"), s); err != nil {
		return err
	}
	// The scan follows at once, so that both read the same engines on the same machine: others may use
	// it more or less a minute later.
	seconds, peak, err := b.o.measured(ctx, b.bin.Backup, append(args, "-qps", "0", "-data_dir", dir)...)
	if err != nil {
		return err
	}
	s["backup.save.rps"], s["backup.save.mib"] = float64(b.o.Keys)/seconds, peak
	z.Stop()
	began = time.Now()
	if err := scan(filepath.Join(b.o.Dir, z.name, "node0")); err != nil {
		return err
	}
	s["backup.scan.rps"] = float64(b.o.Keys) / time.Since(began).Seconds()
	return nil
}

// beside measures writers alone, and while one backup follows the other.
func (b *backing) beside(ctx context.Context, z *zankvLocal, args []string, s Samples) error {
	n, err := z.direct.requests(ctx, maxRate, b.o.Each)
	if err != nil {
		return err
	}
	if s["backup.alone.rps"], _, err = z.direct.run(ctx, maxRate, n); err != nil {
		return err
	}
	running, stop := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() {
		var err error
		for err == nil {
			_, err = processes.Output(running, b.bin.Backup, args...)
			err = errors.Join(err, os.RemoveAll(args[len(args)-1]))
		}
		if running.Err() != nil {
			err = os.RemoveAll(args[len(args)-1])
		}
		ended <- err
	}()
	s["backup.beside.rps"], _, err = z.direct.run(ctx, maxRate, n)
	stop()
	return errors.Join(err, <-ended)
}

// scan reads all rows of the engines in a stopped node's folder.
func scan(node string) error {
	stores, err := filepath.Glob(filepath.Join(node, localNamespace+"-*", "store"))
	if err == nil && len(stores) != localPartitions {
		err = fmt.Errorf("%s has %d stores, want %d", node, len(stores), localPartitions)
	}
	if err != nil {
		return err
	}
	shared := rocks.NewShared(rocks.SharedOptions{})
	defer shared.Close()
	for _, dir := range stores {
		if err := scanOne(dir, shared); err != nil {
			return err
		}
	}
	return nil
}

func scanOne(dir string, shared *rocks.Shared) error {
	e, err := rocks.Open(dir, shared, rocks.Options{})
	if err != nil {
		return err
	}
	defer e.Close()
	it, err := e.NewIterator(nil, nil)
	if err != nil {
		return err
	}
	defer it.Close()
	size := 0
	for ok := it.First(); ok; ok = it.Next() {
		size += len(it.Key()) + len(it.Value())
	}
	if size == 0 {
		return errors.Join(it.Err(), fmt.Errorf("%s is empty", dir))
	}
	return it.Err()
}
