package imports

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/base/database"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/client/replaypb"
	"github.com/zankv/zankv/cli/internal/cdc/imports/compare"
	"github.com/zankv/zankv/cli/internal/cdc/imports/source"
	"github.com/zankv/zankv/cli/internal/failure"
	"github.com/zankv/zankv/cli/internal/term"
)

const (
	// laterRounds is how often keys that differed are compared again.
	laterRounds = 2
	// quietFor is how long a source must get no writes if the operator has stopped the writers.
	quietFor = time.Second
	// commitWithin bounds the steps behind the commit point.
	commitWithin  = time.Minute
	progressEvery = 30 * time.Second
)

// cutover is one attempt to move the writers from the source to the namespace.
type cutover struct {
	im  *importer
	say func(string)
	Ending
	checks  []*check
	targets *targetClients
	counts  compare.Counts
	paused  time.Time // zero until the writers are held up
}

func newCutover(im *importer, r request, say func(string)) *cutover {
	c := &cutover{im: im, say: say, Ending: r.Ending, targets: &targetClients{o: im.Options}}
	config := im.Source
	config.Login = r.Login
	for _, s := range im.shards {
		c.checks = append(c.checks, &check{
			shard: s, config: &config, targets: c.targets, counts: &c.counts, fenced: !r.WritersStopped,
		})
	}
	return c
}

func (c *cutover) close() {
	for _, k := range c.checks {
		k.close()
	}
	c.targets.close()
}

// each runs the steps in order, each for all shards at once.
func (c *cutover) each(ctx context.Context, steps ...func(*check, context.Context) error) error {
	for _, step := range steps {
		group, ctx := errgroup.WithContext(ctx)
		for _, k := range c.checks {
			group.Go(func() error { return step(k, ctx) })
		}
		if err := group.Wait(); err != nil {
			return err
		}
	}
	return nil
}

// prepare returns nil when the source gets no more writes, and the namespace has the same content. After an error
// the source takes writes.
func (c *cutover) prepare(ctx context.Context) error {
	if c.WithoutSource {
		return c.prepareAlone(ctx)
	}
	linked, stop := c.whileLinked(ctx)
	defer stop()
	err := c.compareLive(linked)
	if err == nil && c.WritersStopped {
		err = c.awaitQuiet(linked)
	} else if err == nil {
		err = c.stopWriters(linked)
	}
	if err == nil {
		return nil
	}
	f := failure.Of(cmp.Or(context.Cause(linked), err))
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanUpWithin)
	defer cancel()
	var undoing errgroup.Group
	for _, k := range c.checks {
		undoing.Go(func() error { return k.undo(ctx, !c.paused.IsZero()) })
	}
	if bad := undoing.Wait(); bad != nil {
		return failure.New(f.Code, f.Action, "the cutover failed: %s. %w", f.Message, bad)
	}
	return failure.New(f.Code, f.Action, "the cutover failed, and the source takes writes: %s", f.Message)
}

// compareLive compares both sides while clients write.
func (c *cutover) compareLive(ctx context.Context) error {
	c.say("1/4 waiting until the import has caught up")
	err := c.each(ctx, (*check).begin)
	if err != nil {
		return err
	}
	c.say("2/4 comparing all keys while clients write")
	defer c.showProgress(ctx)()
	err = c.each(ctx, (*check).all)
	for round := 0; err == nil && round < laterRounds; round++ {
		err = c.each(ctx, (*check).again)
	}
	if err != nil {
		return err
	}
	return c.each(ctx, (*check).trust)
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

// stopWriters stops the writers, and applies their last changes. They first wait in CLIENT PAUSE, which ends by
// itself if this process dies. The fence, which doesn't, comes as late as possible.
func (c *cutover) stopWriters(ctx context.Context) error {
	c.say("3/4 stopping writes at the source, and applying the last changes")
	if err := c.each(ctx, c.planFence); err != nil {
		return err
	}
	if err := c.im.reporter.report(ctx); err != nil {
		return err
	}
	catchUp := func(k *check, ctx context.Context) error { return k.explain(ctx, !c.paused.IsZero()) }
	if err := c.each(ctx, catchUp); err != nil {
		return err
	}
	c.paused = time.Now()
	ctx, cancel := context.WithTimeoutCause(ctx, c.MaxPause, failure.New(failure.Unavailable,
		"repeat it when clients write less, or raise --max-pause", "the last changes weren't applied within %s", c.MaxPause))
	defer cancel()
	hold := func(k *check, ctx context.Context) error { return pause(ctx, k.client(0), c.MaxPause+time.Second) }
	refuse := func(k *check, ctx context.Context) error {
		f := k.state.get().fence
		if err := atEach(ctx, k.config, f.Followers, (*fence).refuseAsReplica); err != nil {
			return err
		}
		return f.refuse(ctx, k.client(0))
	}
	err := c.each(ctx, hold, catchUp, refuse, (*check).last)
	if err == nil {
		err = c.compareCounts(ctx)
	}
	if err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	return nil
}

// planFence notes the settings that the cutover will change.
func (c *cutover) planFence(k *check, ctx context.Context) error {
	f, silent, err := planFence(ctx, k.config, k.master)
	if err != nil {
		return err
	}
	if f.Address != k.address {
		return source.Promoted(f.Address)
	}
	for _, address := range silent {
		c.say(address + " was part of the source, and doesn't answer: it isn't fenced, so keep clients away from it")
	}
	f.inherit(k.state.get().fence)
	k.state.update(func(now *shardStatus) { now.fence = f })
	return nil
}

// awaitQuiet checks that the operator has stopped the writers. Keys still expire, so the counts may need some tries.
func (c *cutover) awaitQuiet(ctx context.Context) error {
	const tries = 20
	c.say("3/4 checking that the source gets no writes")
	err := wait.For(ctx, quietFor)
	for try := 1; err == nil; try++ {
		if err = c.each(ctx, (*check).last); err != nil {
			break
		}
		if differing := c.compareCounts(ctx); differing == nil || try == tries {
			return differing
		}
	}
	return err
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
	return failure.New(failure.Differ, "start the importer again with --start-over", format, args...)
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
	if !c.paused.IsZero() { // otherwise the writers wait for the end of the pause
		_ = c.each(ctx, func(k *check, ctx context.Context) error { return k.state.get().fence.dismiss(ctx, k.client(0)) })
	}
	if err != nil {
		return failure.New(failure.Unavailable, "repeat the command: it continues",
			"the source refuses writes, but namespace %s isn't open yet: %v", c.im.Namespace, err)
	}
	c.report(time.Since(c.paused))
	return c.im.dir.Remove()
}

func (c *cutover) report(paused time.Duration) {
	for _, k := range c.checks {
		k.state.get().fence.report(c.say)
	}
	if busy := c.counts.Busy.Load(); busy > 0 {
		c.say(term.Count(busy, "key") + " changed too often to be compared; positions prove that each change was applied")
	}
	if late := c.counts.Late.Load(); late > 0 {
		c.say(fmt.Sprintf("%s expire over 2 s later than in the source, which sends expiries as durations",
			term.Count(late, "key")))
	}
	result := "both sides were equal in " + term.Count(c.counts.Compared.Load(), "comparison")
	switch {
	case c.WithoutSource:
		result = "nothing was compared"
	case c.WritersStopped:
		result += ", and the source still takes writes"
	default:
		result += fmt.Sprintf(", and writers paused for %d ms", paused.Milliseconds())
	}
	c.say(fmt.Sprintf("finished: %s. Point the clients to namespace %s", result, c.im.Namespace))
}
