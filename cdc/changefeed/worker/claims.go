package worker

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
)

// plan compares the partitions that should run with those that do. It stops workers whose
// definition changed and schedules claims for partitions without an owner.
func (m *Manager) plan(ctx context.Context) {
	m.stale, m.planned = false, time.Now()
	wanted := map[slotKey]*changefeed.Feed{}
	used := map[string]bool{}
	for id, f := range m.view.Feeds {
		used[f.Spec.Namespace] = true
		m.noteGrowth(f)
		for n := range m.partitionsOf(ctx, f.Spec.Namespace) {
			key := slotKey{id, n}
			if s := m.slots[key]; s != nil && s.taken {
				if s.stop.update(f); m.o.unfit(&f.Spec, n) && m.planned.After(s.kept) {
					s.stop.halt(stopShutdown)
				}
				continue
			}
			if _, owned := f.Owners[n]; !owned && m.o.mine(&f.Spec) && runs(&f.Spec, f.Progress[n]) {
				wanted[key] = f
			}
		}
	}
	maps.DeleteFunc(m.partitions, func(name string, n *namespace) bool { return !used[name] && !n.asking })
	m.haltRemoved()
	m.schedule(wanted)
}

// mine reports whether this process may run a changefeed. It leaves those alone whose options it
// doesn't know, or whose options got lost.
func (o *Options) mine(spec *changefeed.Spec) bool {
	runner := spec.Runner
	if spec.RunByDataNodes() && runner == spec.FittingRunner() {
		runner = changefeed.RunByNodes
	}
	return runner == o.Runner && (o.Takes == nil || o.Takes(spec))
}

func (o *Options) unfit(spec *changefeed.Spec, partition uint32) bool {
	return o.Unfit != nil && o.Unfit(spec.Namespace, partition)
}

// runs reports whether a partition should run, owner or not.
func runs(spec *changefeed.Spec, p changefeed.Progress) bool {
	over := p.State == changefeed.Failed || p.State == changefeed.Finished
	return !spec.Paused && (!over || p.Generation < spec.Generation)
}

func (m *Manager) haltRemoved() {
	for key, s := range m.slots {
		if s.taken && m.view.Feeds[key.feed] == nil {
			s.stop.halt(stopRemoved)
		}
	}
}

// Delays of claims.
const (
	lot = 200 * time.Millisecond
	// A process delays a claim by up to stepMost for each partition that it runs or is about to
	// claim, but by at most stepsAll in total.
	stepMost = 20 * time.Millisecond
	stepsAll = 2 * time.Second
	// again is how long a process leaves a partition to others after a failed or finished claim.
	again = time.Second
	// A process that is unfit for a partition gives it up, and leaves it to others for unfitDelay. If none takes
	// it, the partition has no quorum. The process then runs it for unfitKept, so that the changefeed shows the cause.
	unfitDelay, unfitKept = 3 * time.Second, 30 * time.Second
)

// schedule adds a slot for each wanted partition and deletes slots that are neither wanted nor
// taken.
func (m *Manager) schedule(wanted map[slotKey]*changefeed.Feed) {
	ahead := 0
	for key, s := range m.slots {
		if !s.taken && wanted[key] == nil {
			delete(m.slots, key)
			continue
		}
		ahead++
	}
	step := min(stepMost, stepsAll/time.Duration(ahead+len(wanted)+1))
	now := time.Now()
	for key, f := range wanted { // map order is random, so processes differ in their order
		if m.slots[key] != nil {
			continue
		}
		delay := m.o.Source.Preference(f.Spec.Namespace, key.partition) + rand.N(lot) + time.Duration(ahead)*step
		m.slots[key] = &slot{due: now.Add(delay)}
		if m.o.unfit(&f.Spec, key.partition) {
			m.slots[key] = &slot{due: now.Add(delay + unfitDelay), kept: now.Add(unfitKept)}
		}
		ahead++
	}
}

// startDue starts the claims that are due and returns the time until it has to run again.
func (m *Manager) startDue(ctx context.Context) time.Duration {
	now := time.Now()
	next := now.Add(time.Hour)
	for key, s := range m.slots {
		switch {
		case s.taken:
		case s.due.After(now):
			next = earlier(next, s.due)
		default:
			m.start(ctx, key, s)
		}
	}
	for _, n := range m.partitions {
		if !n.asking { // only plan asks
			next = earlier(next, now.Add(max(n.askAgain.Sub(now), m.planned.Add(planEvery).Sub(now))))
		}
	}
	return next.Sub(now)
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

// start claims a partition and runs it, in a goroutine of its own.
func (m *Manager) start(ctx context.Context, key slotKey, s *slot) {
	f := m.view.Feeds[key.feed]
	if f == nil {
		delete(m.slots, key)
		return
	}
	spec := f.Spec
	s.taken, s.stop = true, newHalter(&spec)
	planned := m.partitionsOf(ctx, spec.Namespace)
	m.group.Go(func() {
		m.claimAndRun(ctx, key, &spec, planned, s.stop)
		m.done <- key
	})
}

// claimAndRun returns when the claim is over. If the partition couldn't be claimed or went to
// another process, it first waits, so that this process doesn't claim it again at once.
func (m *Manager) claimAndRun(ctx context.Context, key slotKey, spec *changefeed.Spec, planned uint32, stop *halter) {
	call, cancel := context.WithTimeout(ctx, callTimeout)
	claim, err := m.o.Registry.Claim(call, key.feed, key.partition, m.o.Process)
	cancel()
	if err != nil {
		if !errors.Is(err, changefeed.ErrTaken) && !errors.Is(err, changefeed.ErrNotFound) && ctx.Err() == nil {
			m.o.Logger.Warn("a changefeed's partition can't be claimed", "changefeed", key.feed, "partition", key.partition, "err", err)
		}
		stop.rest(again)
		return
	}
	w := newWorker(ctx, &m.o, m.sinks, spec, key.partition, claim)
	if w.planned = planned; !runs(spec, claim.Progress()) { // the view was older than this progress
		w.release()
		stop.rest(again)
		return
	}
	m.mu.Lock()
	m.mu.workers[key] = w
	m.mu.Unlock()
	stop.bind(w)
	w.run()
	m.mu.Lock()
	delete(m.mu.workers, key)
	m.mu.Unlock()
	if !stop.halted() {
		stop.rest(again)
	}
}
