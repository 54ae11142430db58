package imports

import (
	"context"
	"fmt"
	"math"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/cdc/imports/compare"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/term"
)

const (
	// The keys that changed are compared in rounds, until one takes less than shortRound, or no less than the
	// one before.
	shortRound = 50 * time.Millisecond
	// commitWithin bounds the steps behind the commit point.
	commitWithin  = time.Minute
	progressEvery = 30 * time.Second
)

// cutover is one attempt to move the writers from the source to the namespace.
type cutover struct {
	im       *importer
	say      func(string)
	maxPause time.Duration
	checks   []*check
	targets  *targetClients
	counts   compare.Counts
	paused   time.Time // zero until the writers are held up
}

func newCutover(im *importer, r request, say func(string)) *cutover {
	c := &cutover{im: im, say: say, maxPause: r.MaxPause, targets: &targetClients{o: im.Options}}
	config := im.Source
	config.Login = r.Login
	for _, s := range im.shards {
		c.checks = append(c.checks, &check{shard: s, config: &config, targets: c.targets, counts: &c.counts})
	}
	return c
}

func (c *cutover) close() {
	for _, k := range c.checks {
		k.close()
	}
	c.targets.close()
}

// each runs a step for all shards at once.
func (c *cutover) each(ctx context.Context, step func(*check, context.Context) error) error {
	group, ctx := errgroup.WithContext(ctx)
	for _, k := range c.checks {
		group.Go(func() error { return step(k, ctx) })
	}
	return group.Wait()
}

// prepare returns nil when the source refuses writes, and the namespace has the same content. After an error the
// source takes writes.
func (c *cutover) prepare(ctx context.Context) error {
	err := c.compareLive(ctx)
	if err == nil {
		c.say("3/4 stopping writes at the source, and comparing the last changes")
		limit := failure.New(failure.Unavailable, "repeat it when clients write less, or raise --max-pause",
			"the last changes weren't applied and compared within %s", c.maxPause)
		limited, cancel := context.WithTimeoutCause(ctx, c.maxPause, limit)
		defer cancel()
		if err = c.compareStopped(limited); err != nil && limited.Err() != nil {
			err = context.Cause(limited)
		}
	}
	if err == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanUpWithin)
	defer cancel()
	var undoing errgroup.Group
	for _, k := range c.checks {
		undoing.Go(func() error { return k.undo(ctx, !c.paused.IsZero()) })
	}
	f := failure.Of(err)
	if bad := undoing.Wait(); bad != nil {
		return failure.New(f.Code, f.Action, "the cutover failed: %s. %w", f.Message, bad)
	}
	return failure.New(f.Code, f.Action, "the cutover failed, and the source takes writes: %s", f.Message)
}

// compareLive compares both sides while clients write.
func (c *cutover) compareLive(ctx context.Context) error {
	c.say("1/4 waiting until the import has caught up")
	if err := c.each(ctx, (*check).begin); err != nil {
		return err
	}
	c.say("2/4 comparing all keys while clients write")
	defer c.showProgress(ctx)()
	if err := c.each(ctx, (*check).all); err != nil {
		return err
	}
	for last := time.Duration(math.MaxInt64); ; {
		began := time.Now()
		if err := c.each(ctx, (*check).changed); err != nil {
			return err
		}
		took := time.Since(began)
		if took < shortRound || took >= last {
			return nil
		}
		last = took
	}
}

// showProgress tells how many keys are compared, until the returned function is called.
func (c *cutover) showProgress(ctx context.Context) (stop func()) {
	keys := int64(0)
	for _, k := range c.checks {
		for number := range database.Count {
			keys += k.info.Keys(number)
		}
	}
	ctx, cancel := context.WithCancel(ctx)
	var showing sync.WaitGroup
	showing.Go(func() {
		for wait.For(ctx, progressEvery) == nil {
			n := c.counts.Compared.Load()
			c.say(fmt.Sprintf("    %d of %s, and %d that have changed", min(n, keys), term.Count(keys, "key"), max(n-keys, 0)))
		}
	})
	return func() {
		cancel()
		showing.Wait()
	}
}

// compareStopped stops the writers, and compares the rest. They first wait in CLIENT PAUSE, which ends by itself
// if this process dies. The fence, which doesn't, comes as late as possible.
func (c *cutover) compareStopped(ctx context.Context) error {
	for _, k := range c.checks {
		k.state.update(func(now *shardStatus) { now.fence = k.fence })
	}
	if err := c.im.reporter.report(ctx); err != nil {
		return err
	}
	c.paused = time.Now()
	pause := func(k *check, ctx context.Context) error { return k.pause(ctx, c.maxPause+time.Second) }
	steps := []func(*check, context.Context) error{pause, (*check).changed, (*check).refuse, (*check).last}
	for _, step := range steps {
		if err := c.each(ctx, step); err != nil {
			return err
		}
	}
	return c.compareCounts(ctx)
}

// compareCounts finds keys that only the namespace has. Both sides count expired keys until the source removes
// them, which it doesn't during the pause.
func (c *cutover) compareCounts(ctx context.Context) error {
	t := c.im.target
	databases, err := t.existing(ctx)
	if err != nil {
		return err
	}
	ids := t.partitions(databases...)
	states, err := t.each(ctx, ids, replaypb.ImportClient.Read)
	if err != nil {
		return err
	}
	var here, there [database.Count]int64
	for i, s := range states {
		here[ids[i].database] += s.GetKeys()
	}
	for number := range database.Count {
		for _, k := range c.checks {
			there[number] += k.info.Keys(number)
		}
		if here[number] != there[number] {
			return differs("database %d has %d keys in the source, and %d in the target", number, there[number], here[number])
		}
	}
	return nil
}

func differs(format string, args ...any) error {
	return failure.New(failure.Differ, "run the import with --abort, and start over", format, args...)
}

// commit opens the namespace. The source keeps refusing writes whatever happens, because some partitions may
// be open.
func (c *cutover) commit(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, commitWithin)
	defer cancel()
	c.say("4/4 opening the namespace")
	_, err := c.im.reporter.store(ctx, true)
	if err == nil {
		err = c.im.target.release(ctx)
	}
	_ = c.each(ctx, (*check).dismiss) // otherwise they wait for the end of the pause
	if err != nil {
		return failure.New(failure.Unavailable, "repeat the command: it continues",
			"the source refuses writes, but namespace %s isn't open yet: %v", c.im.Namespace, err)
	}
	pause := time.Since(c.paused)
	for _, k := range c.checks {
		c.say(fmt.Sprintf("%s refuses writes until it restarts; to undo that: %s", k.fence.Address, k.fence.undo()))
	}
	if late := c.counts.Late.Load(); late > 0 {
		c.say(fmt.Sprintf("%s expire over 2 s later than in the source, which sends expiries as durations",
			term.Count(late, "key")))
	}
	c.say(fmt.Sprintf("finished: both sides were equal in %s, and writers paused for %d ms. Point the clients to "+
		"namespace %s", term.Count(c.counts.Compared.Load(), "comparison"), pause.Milliseconds(), c.im.Namespace))
	return c.im.dir.Remove()
}
