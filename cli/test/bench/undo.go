package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cli/test/processes"
)

// damagedEvery is the distance between two damaged keys.
const damagedEvery = 100

// undoSection measures undo and apply after a bad deploy, with a backup and its archive.
func undoSection(o *Options) Section {
	return Section{
		Name: "undo", About: "undo of every 100th of 10 × --keys keys, 1 node and 1 replica",
		Measurements: []Measurement{{Name: "undo", Turn: turnBackup, Run: func(ctx context.Context) (Samples, error) {
			return measureUndo(ctx, o)
		}}},
		Rows: []Row{
			{What: "undo and apply, s", Of: "undo.both.s", AtMost: 120},
			{What: "undo, s", Of: "undo.undo.s"},
			{What: "  its CPU time, s", Of: "undo.undo.cpu"},
			{What: "  the node's CPU time, s", Of: "undo.undo.node"},
			{What: "  its memory, MiB", Of: "undo.undo.mib", AtMost: 256},
			{What: "apply, s", Of: "undo.apply.s"},
			{What: "  its CPU time, s", Of: "undo.apply.cpu"},
			{What: "  the node's CPU time, s", Of: "undo.apply.node"},
			{What: "  its memory, MiB", Of: "undo.apply.mib", AtMost: 256},
		},
	}
}

type undoRun struct {
	o       *Options
	z       *zankvLocal
	client  *redis.Client
	samples Samples
}

func measureUndo(ctx context.Context, o *Options) (_ Samples, err error) {
	r := &undoRun{o: o, z: newZankvLocal(o, "undo", 1, 1), samples: Samples{}}
	dir, err := filepath.Abs(filepath.Join(o.Dir, "undo-files"))
	if err = errors.Join(err, r.z.Check(), built(o.binaries().Backup, o.binaries().Repair)); err != nil {
		return nil, err
	}
	defer func() {
		r.z.Stop()
		err = errors.Join(err, os.RemoveAll(dir), os.RemoveAll(filepath.Join(o.Dir, r.z.name)))
	}()
	if err := r.z.Start(ctx); err != nil {
		return nil, err
	}
	r.client = redis.NewClient(&redis.Options{Addr: r.z.addr(), MaxRetries: -1, ReadTimeout: -1})
	defer r.client.Close()
	cluster := []string{"--nodes", r.z.grpc()[0], "--namespace", localNamespace}
	window, err := r.damage(ctx, append(cluster, "--qps", "0", "--data-dir", dir, "--archive", dir+"/archive"))
	if err != nil {
		return nil, err
	}
	file := filepath.Join(dir, "undo.txt")
	undo := []string{"undo", "--table", "users", "--backup", dir, "--plan", file}
	err = r.repair(ctx, slices.Concat(undo, cluster, window))
	if err == nil {
		err = r.repair(ctx, []string{"apply", "--no-confirm", file})
	}
	if err != nil {
		return nil, err
	}
	return r.samples, errors.Join(r.check(ctx, 0, "old"), r.check(ctx, 1, "later"))
}

// damage fills the cluster, backs it up, overwrites keys, and then writes their neighbours. It returns the options
// that select the first of these writes.
func (r *undoRun) damage(ctx context.Context, backup []string) (window []string, err error) {
	if err := r.write(ctx, 0, 1, "old"); err != nil {
		return nil, err
	}
	if _, err := processes.Output(ctx, r.o.binaries().Backup, backup...); err != nil {
		return nil, err
	}
	window = []string{"--from", time.Now().Format(time.RFC3339Nano)}
	if err := r.write(ctx, 0, damagedEvery, "bad"); err != nil {
		return nil, err
	}
	window = append(window, "--until", time.Now().Format(time.RFC3339Nano))
	return window, r.write(ctx, 1, damagedEvery, "later")
}

// batches calls do with some keys at a time.
func (r *undoRun) batches(ctx context.Context, first, step int, do func(keys []string) error) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(fillClients)
	for i := first; i < 10*r.o.Keys && ctx.Err() == nil; {
		var keys []string
		for ; i < 10*r.o.Keys && len(keys) < 2000; i += step {
			keys = append(keys, prefixKey("users:", i))
		}
		group.Go(func() error { return do(keys) })
	}
	return group.Wait()
}

func undoValue(key, mark string) string { return (mark + key + value)[:len(value)] }

func (r *undoRun) write(ctx context.Context, first, step int, mark string) error {
	return r.batches(ctx, first, step, func(keys []string) error {
		var pairs []any
		for _, key := range keys {
			pairs = append(pairs, key, undoValue(key, mark))
		}
		return r.client.MSet(ctx, pairs...).Err()
	})
}

func (r *undoRun) check(ctx context.Context, first int, mark string) error {
	return r.batches(ctx, first, damagedEvery, func(keys []string) error {
		values, err := r.client.MGet(ctx, keys...).Result()
		for i, got := range values {
			if got != undoValue(keys[i], mark) {
				return fmt.Errorf("after the undo, %s is %v, want the %s value", keys[i], got, mark)
			}
		}
		return err
	})
}

// repair measures a command of zankv-repair. No other child ends meanwhile, so the children's CPU time is its own.
func (r *undoRun) repair(ctx context.Context, args []string) error {
	s, name, before := r.samples, "undo."+args[0], endedChildrenTime()
	us, err := microseconds(1, func() (err error) {
		s[name+".s"], s[name+".mib"], err = r.o.measured(ctx, r.o.binaries().Repair, args...)
		return err
	}, r.z.p.PID())
	s[name+".node"], s[name+".cpu"] = us/1e6, (endedChildrenTime() - before).Seconds()
	s["undo.both.s"] += s[name+".s"]
	return err
}

func endedChildrenTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_CHILDREN, &u) // it fails only for invalid arguments
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
