package imports

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"time"

	"github.com/zankv/zankv/cdc/base/filelock"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/cdc/imports/source"
	"github.com/zankv/zankv/cli/internal/cdc/imports/spool"
	"github.com/zankv/zankv/cli/internal/client"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cluster/monitoring/health"
)

// Options describe an import.
type Options struct {
	Source    source.Config
	Cluster   *client.Cluster
	Namespace string
	// Password is the namespace's.
	Password string
	// Dir gets a directory for the spools of the import.
	Dir string
	// Users takes the source's ACL users first.
	Users bool
	// StartOver replaces what was imported by a new copy.
	StartOver bool
	// Cutover ends the import, as Ending says.
	Cutover bool
	Ending
	// Watch is how long a dry run reads the stream.
	Watch time.Duration
	// Say gets lines for the operator. Progress gets a function that returns the current line of progress.
	Say      func(line string)
	Progress func(line func() string)
}

// Ending says how a cutover treats the source.
type Ending struct {
	// MaxPause bounds the time for which the writers wait.
	MaxPause time.Duration
	// WritersStopped says that the operator has stopped them, so that the source needs no change.
	WritersStopped bool
	// WithoutSource opens the copy of a source that is lost.
	WithoutSource bool
}

// cleanUpWithin bounds the steps that follow a failure or an interruption.
const cleanUpWithin = 5 * time.Second

// importer is the process that owns an import.
type importer struct {
	*Options
	target   *target
	dir      *spool.Dir
	shards   []*shard
	reporter *reporter
}

// Run begins or continues an import. It returns nil when a cutover has opened the namespace.
func Run(ctx context.Context, o Options) error {
	t, err := findTarget(ctx, o.Cluster, o.Namespace)
	if err != nil {
		return err
	}
	dir, err := spool.Lock(o.dirOf(t))
	if errors.Is(err, filelock.ErrHeld) && o.Cutover && !o.StartOver {
		return delegate(ctx, &o, t)
	}
	if err != nil {
		return lockFailure(err, o.dirOf(t))
	}
	defer dir.Close()
	im := &importer{Options: &o, target: t, dir: dir}
	defer im.close()
	rec, finished, err := im.lastRecord(ctx)
	switch {
	case err != nil:
		return err
	case finished:
		return im.finish(ctx, rec)
	}
	if err := im.begin(ctx, rec); err != nil {
		return err
	}
	return im.serve(ctx)
}

func (o *Options) dirOf(t *target) string {
	return filepath.Join(o.Dir, t.topology.GetCluster()+"-"+t.namespace)
}

func lockFailure(err error, dir string) error {
	if errors.Is(err, filelock.ErrHeld) {
		return failure.New(failure.Conflict, "stop it first", "an importer is running with the directory %s", dir)
	}
	return err
}

// lastRecord returns the record of the import that is under way; it has no shards if there is none.
func (im *importer) lastRecord(ctx context.Context) (rec record, finished bool, err error) {
	state, err := im.target.mark(ctx, home, replaypb.ImportClient.Read, nil, false)
	if err == nil && state.GetOwner() != 0 {
		rec, err = decodeRecord(state.GetStatus())
	}
	if err == nil {
		err = im.dir.Keep(rec.Spools)
	}
	if err == nil && rec.Spools != im.dir.ID && !rec.Stopped && time.Since(rec.Reported) < health.ImportSilence {
		err = failure.New(failure.Conflict, "run the command there, or stop that importer",
			"an importer of namespace %s is running on %s, with --dir %s", im.Namespace, rec.Host, filepath.Dir(rec.Dir))
	}
	return rec, state.GetFinished(), err
}

func (im *importer) close() {
	for _, s := range im.shards {
		if s.link != nil {
			s.link.Close()
		}
		s.master.Close()
		s.spool.Close()
	}
}

// serve follows the shards, and carries out the cutovers that this or other processes ask for.
func (im *importer) serve(ctx context.Context) error {
	im.Progress(func() string { return *im.reporter.line.Load() })
	work, fail := context.WithCancelCause(ctx)
	var workers sync.WaitGroup
	stop := func() {
		fail(nil)
		workers.Wait()
	}
	defer stop()
	start := func(run func(context.Context) error) { workers.Go(func() { fail(run(work)) }) }
	for _, s := range im.shards {
		start(s.run)
		start(s.watch)
	}
	start(im.reporter.run)
	committed := false
	cutOver := func(ctx context.Context, r request, say func(string)) error {
		c := newCutover(im, r, say)
		defer c.close()
		if err := c.prepare(ctx); err != nil {
			return err
		}
		committed = true
		stop()
		return c.commit(context.WithoutCancel(ctx))
	}
	var err error
	if im.Cutover {
		err = cutOver(work, request{Login: im.Source.Login, Ending: im.Ending}, im.Say)
	} else {
		err = listen(work, im.dir.Path, im.target.owner, func(ctx context.Context, r request, tell func(string)) error {
			err := cutOver(ctx, r, func(line string) {
				im.Say(line)
				tell(line)
			})
			if err != nil && !committed {
				im.Say(err.Error())
			}
			return err
		})
	}
	if committed {
		return err
	}
	err = cmp.Or(context.Cause(work), err)
	stop()
	return im.leave(ctx, err)
}

// leave tells the cluster why the importer exits, and adds the remedy to the error.
func (im *importer) leave(ctx context.Context, err error) error {
	f := failure.Of(failure.Interrupted(err))
	if ctx.Err() != nil {
		f = failure.Of(failure.Interrupted(ctx.Err()))
	}
	if f.Action == "" && (f.Code == failure.Refused || f.Code == failure.Invalid) {
		f.Action = "remove the cause. If the command fails again, add --start-over"
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanUpWithin)
	defer cancel()
	_ = im.reporter.stopped(ctx, f.Message) // else the nodes notice the silence
	return f
}

// finish opens the namespace after the commit point of an earlier run.
func (im *importer) finish(ctx context.Context, rec record) error {
	if err := im.target.adopt(ctx); err != nil {
		return err
	}
	if err := im.target.release(ctx); err != nil {
		return err
	}
	for _, s := range rec.Shards {
		s.Fence.report(im.Say)
	}
	im.Say(fmt.Sprintf("the import had ended: namespace %s is open for clients", im.Namespace))
	return im.dir.Remove()
}
