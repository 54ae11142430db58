package placedriver

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/base/wakeup"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/admin"
	"github.com/zankv/zankv/cluster/meta/placement"
	"github.com/zankv/zankv/cluster/placedriver/growth"
)

const (
	// heldFor is how long no new step begins for a partition whose step was cancelled.
	heldFor = time.Hour
	// impatience is how long a step may stand still until it is given up. heldAfterFailure is how
	// long its partition rests then.
	impatience       = 10 * time.Minute
	heldAfterFailure = 10 * time.Minute
	// guardFor is the number of intervals that a step waits until the other replicas can do without
	// one. Then it ends, so that it doesn't keep them from being repaired.
	guardFor = 6
)

// leader is the work of the elected driver during one office.
type leader struct {
	*Driver
	ctx    context.Context // ends with the office
	office meta.Office
	wake   chan struct{} // asks for a new plan; has room for one signal
	wg     sync.WaitGroup
	grower *growth.Grower
	deaf   atomic.Pointer[map[uint64]error] // nodes that refused the last findings
	// inherited holds the drains that earlier offices recorded. writing guards it.
	inherited map[meta.NodeID]meta.NodeID

	// writing serialises changes of the settings and of the set of steps. It is held while they are
	// recorded. mu guards the fields below and is never held for long. Take writing first.
	writing sync.Mutex
	mu      struct {
		sync.Mutex
		settings settings
		steps    map[meta.PartitionID]*running
	}
}

// newLeader continues where the last elected driver stopped.
func newLeader(ctx context.Context, d *Driver, office meta.Office) (*leader, error) {
	l := &leader{Driver: d, ctx: ctx, office: office, wake: make(chan struct{}, 1)}
	l.mu.steps, l.grower = map[meta.PartitionID]*running{}, l.newGrower()
	records := d.opts.Drivers.View().Records
	var err error
	if l.mu.settings, err = readSettings(records, d.initial()); err != nil {
		return nil, err
	}
	l.inherited = maps.Clone(l.mu.settings.Draining)
	steps, err := readSteps(records)
	if err != nil {
		return nil, err
	}
	for _, s := range steps {
		l.start(s)
	}
	return l, nil
}

func (d *Driver) initial() settings { return settings{Balance: d.opts.Balance, Window: d.opts.Window} }

// run plans until the office ends, and then waits for the steps' goroutines.
func (l *leader) run() {
	l.opts.Logger.Info("this placement driver leads", "steps", len(l.steps()))
	defer l.wg.Wait()
	l.wg.Go(l.tellNodes)
	l.wg.Go(l.completeIndexes)
	l.wg.Go(func() { l.grower.Run(l.ctx) })
	ticker := time.NewTicker(l.opts.Interval)
	defer ticker.Stop()
	trouble := ""
	for {
		err := l.plan()
		if l.ctx.Err() != nil {
			return
		}
		if err == nil {
			trouble = ""
		} else if err.Error() != trouble {
			trouble = err.Error()
			l.opts.Logger.Warn("placement can't be planned; retrying", "err", err)
		}
		select {
		case <-l.ctx.Done():
			return
		case <-ticker.C:
		case <-l.wake:
		}
	}
}

// plan looks at the cluster and begins the steps that it needs.
func (l *leader) plan() error {
	// A step may end while the survey is made, which then shows its partition in the middle of it. So
	// this plan takes all steps that run at this point as running.
	running := l.situation(nil).running
	s := l.survey.fresh(l.ctx)
	if s.view.Revision == 0 || l.ctx.Err() != nil {
		return l.ctx.Err()
	}
	if err := l.change(func(set *settings) error {
		l.forgetRestored(set, s.view)
		set.observe(s.view, s.at)
		return nil
	}); err != nil {
		return err
	}
	now := l.situation(s)
	if err := l.giveUp(now.picture()); err != nil {
		return err
	}
	now = l.situation(s)
	now.running = running
	for _, step := range placement.Next(now.picture(), l.opts.Limits) {
		held := now.settings.Held[step.Partition.String()] != 0 && step.Kind != placement.Remove
		part := s.view.Partition(step.Partition)
		if held || waitsForGrowth(s, &step) || !s.groups[step.Partition].steerable(&part.Placement) {
			continue
		}
		if step.Kind == placement.Remove && step.From == now.toRebuild(&part.Placement) {
			step.Keep-- // a replica that is built anew leaves before the new one joins
		}
		if err := l.begin(step); err != nil {
			return err
		}
	}
	return errors.Join(l.tidy(s), l.purge(s), admin.HashPasswords(l.ctx, l.office, s.view))
}

// situation returns the survey with the settings and the running steps.
func (l *leader) situation(s *survey) *situation {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := &situation{survey: s, settings: l.mu.settings, grace: l.opts.Grace}
	for _, r := range l.mu.steps {
		now.running = append(now.running, r.Step)
	}
	return now
}

// change changes the settings and records them. If change returns an error, nothing changes.
func (l *leader) change(change func(*settings) error) error {
	l.writing.Lock()
	defer l.writing.Unlock()
	l.mu.Lock()
	before := l.mu.settings
	l.mu.Unlock()
	s := before.clone()
	if err := change(&s); err != nil {
		return err
	}
	if s.equal(&before) {
		return nil
	}
	if err := l.record(settingsRecord, s); err != nil {
		return err
	}
	l.mu.Lock()
	l.mu.settings = s
	l.mu.Unlock()
	return nil
}

func (l *leader) record(name string, value any) error {
	b, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return l.office.Record(l.ctx, name, b)
}

// again asks for a new plan.
func (l *leader) again() { wakeup.Send(l.wake) }

// steps returns the running steps, ordered by partition.
func (l *leader) steps() []*running {
	l.mu.Lock()
	defer l.mu.Unlock()
	all := slices.Collect(maps.Values(l.mu.steps))
	slices.SortFunc(all, func(a, b *running) int { return a.Partition.Compare(b.Partition) })
	return all
}

// begin records a step and starts it.
func (l *leader) begin(step placement.Step) error {
	s := stepRecord{Step: step, Began: time.Now().UnixNano(), Corrected: l.corrected(step.Partition)}
	l.writing.Lock()
	defer l.writing.Unlock()
	if err := l.record(stepPrefix+step.Partition.String(), s); err != nil {
		return err
	}
	l.start(s)
	return nil
}

// start starts the goroutine of a recorded step.
func (l *leader) start(s stepRecord) {
	r := &running{stepRecord: s, done: make(chan struct{})}
	r.state.Store(&stepState{doing: "begins", moved: time.Now()})
	var ctx context.Context
	ctx, r.cancel = context.WithCancel(l.ctx)
	l.mu.Lock()
	l.mu.steps[s.Partition] = r
	l.mu.Unlock()
	l.wg.Go(func() {
		finished := l.carry(ctx, r)
		close(r.done)
		if finished {
			l.log(r).Info("placement: a step is done", "reason", r.Reason)
			l.finish(r)
		}
	})
}

// finish removes a step and its record. It tries until it succeeds or the office ends.
func (l *leader) finish(r *running) {
	for {
		err := l.drop(r)
		if err == nil || l.ctx.Err() != nil {
			l.again()
			return
		}
		_ = wait.For(l.ctx, l.pause())
	}
}

// drop ends a step's goroutine and removes the step and its record. What the step has begun stays:
// a later plan completes it or removes it.
func (l *leader) drop(r *running) error {
	r.cancel()
	<-r.done
	l.writing.Lock()
	defer l.writing.Unlock()
	l.mu.Lock()
	current := l.mu.steps[r.Partition] == r
	l.mu.Unlock()
	if !current {
		return nil
	}
	if err := l.office.Record(l.ctx, stepPrefix+r.Partition.String(), nil); err != nil {
		return err
	}
	l.mu.Lock()
	delete(l.mu.steps, r.Partition)
	l.mu.Unlock()
	return nil
}

// errNoStep: no step runs for the partition.
var errNoStep = errors.New("no step runs")

// cancel ends a partition's step at an operator's request. No new one begins for a while, except to
// remove what this one has left.
func (l *leader) cancel(id meta.PartitionID) error {
	l.mu.Lock()
	r := l.mu.steps[id]
	l.mu.Unlock()
	if r == nil {
		return fmt.Errorf("partition %s: %w", id, errNoStep)
	}
	return l.abandon(r, heldFor, "an operator cancelled it")
}

func (l *leader) abandon(r *running, hold time.Duration, why string) error {
	if hold > 0 {
		err := l.change(func(s *settings) error {
			s.Held[r.Partition.String()] = time.Now().Add(hold).UnixNano()
			return nil
		})
		if err != nil {
			return err
		}
	}
	l.log(r).Warn("placement: a step is given up", "reason", why)
	if err := l.drop(r); err != nil {
		return err
	}
	l.again()
	return nil
}

// giveUp ends the steps that have become pointless, and those that stand still.
func (l *leader) giveUp(p *placement.Picture) error {
	for _, r := range l.steps() {
		why, hold := placement.Obsolete(p, r.Step), time.Duration(0)
		if s := r.state.Load(); why == "" && p.Now.Sub(s.moved) > impatience {
			why, hold = "it made no progress for too long: "+s.doing+" "+s.err, heldAfterFailure
		} else if why == "" && s.guarded && p.Now.Sub(s.moved) > guardFor*l.opts.Interval {
			why = cmp.Or(s.obstacle, s.doing)
		}
		if why == "" {
			continue
		}
		if err := l.abandon(r, hold, why); err != nil {
			return err
		}
	}
	return nil
}

func (l *leader) log(r *running) *slog.Logger {
	return l.opts.Logger.With("partition", r.Partition.String(), "step", string(r.Kind), "from", uint64(r.From), "to", uint64(r.To))
}
