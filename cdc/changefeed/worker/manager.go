package worker

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
)

// Manager runs changefeeds in a process.
type Manager struct {
	o     Options
	sinks *sinks

	// The fields from here to mu belong to Run's goroutine.
	view       *changefeed.View
	stale      bool      // something changed since planned
	planned    time.Time // when plan last compared view with the running workers
	slots      map[slotKey]*slot
	partitions map[string]*namespace
	done       chan slotKey
	counted    chan counted
	group      sync.WaitGroup

	mu struct {
		sync.Mutex
		workers map[slotKey]*worker
	}
}

// slotKey names a partition of a changefeed.
type slotKey struct {
	feed      string
	partition uint32
}

// slot is a partition that this process runs or is about to claim.
type slot struct {
	due   time.Time
	taken bool    // claiming has begun; the slot stays until the claim is over
	stop  *halter // stops the partition once it is taken
	// kept is the time until which the partition stays here although the process is unfit.
	kept time.Time
}

// namespace caches the number of a namespace's partitions; 0 means unknown.
type namespace struct {
	partitions         uint32
	asking             bool
	answered, askAgain time.Time
}

type counted struct {
	namespace  string
	partitions uint32
	err        error
}

// Running describes a partition that this process runs.
type Running struct {
	Feed, Namespace string
	Partition       uint32
	Epoch           uint64
	Since           time.Time
	// Progress is the current progress, which may not be saved yet.
	Progress changefeed.Progress
	// Meter holds the worker's counters.
	Meter *changefeed.Meter
}

// New returns a manager. Run starts it.
func New(o Options) (*Manager, error) {
	if err := o.setDefaults(); err != nil {
		return nil, err
	}
	m := &Manager{
		o: o, sinks: newSinks(o.Sinks), view: &changefeed.View{}, slots: map[slotKey]*slot{}, partitions: map[string]*namespace{},
		done: make(chan slotKey), counted: make(chan counted),
	}
	m.mu.workers = map[slotKey]*worker{}
	return m, nil
}

// Feeds returns the partitions that this process runs, ordered by changefeed and partition. It may
// be called from any goroutine.
func (m *Manager) Feeds() []Running {
	m.mu.Lock()
	all := make([]Running, 0, len(m.mu.workers))
	for key, w := range m.mu.workers {
		all = append(all, Running{Feed: key.feed, Namespace: w.spec.Namespace, Partition: key.partition, Epoch: w.claim.Epoch(), Since: w.began, Progress: *w.live.Load(), Meter: &w.meter})
	}
	m.mu.Unlock()
	slices.SortFunc(all, func(a, b Running) int {
		return cmp.Or(strings.Compare(a.Feed, b.Feed), int(a.Partition)-int(b.Partition))
	})
	return all
}

// Run claims and runs partitions until ctx is done. It then flushes the writers, saves the
// checkpoints and releases the claims. If the registry can be reached, that takes at most
// Options.StopWithin and a few seconds. Run is called once.
func (m *Manager) Run(ctx context.Context) error {
	watch, end := context.WithCancel(ctx)
	defer end()
	views := m.o.Registry.Watch(watch)
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for ctx.Err() == nil {
		timer.Reset(m.next(ctx))
		m.stale = true
		select {
		case view, ok := <-views:
			if !ok {
				views = nil // ctx is done
				continue
			}
			m.endRemovedHolds(ctx, view)
			m.view = view
		case key := <-m.done:
			m.freed(ctx, key)
		case c := <-m.counted:
			m.count(c)
		case <-timer.C:
		case <-ctx.Done():
			continue
		}
		if time.Since(m.planned) >= planEvery {
			m.plan(ctx)
		}
	}
	m.shutdown()
	return nil
}

// planEvery is the shortest time between two calls of plan. Each checkpoint saved in the cluster
// makes a new view, so views can come very often.
const planEvery = 50 * time.Millisecond

// next starts the claims that are due and returns the time until it has to run again.
func (m *Manager) next(ctx context.Context) time.Duration {
	d := m.startDue(ctx)
	if m.o.Unfit != nil && len(m.slots) > 0 {
		d = min(d, again)
	}
	if m.stale {
		d = min(d, time.Until(m.planned.Add(planEvery)))
	}
	return max(d, 0)
}

// shutdown stops all workers at the same time and waits for them.
func (m *Manager) shutdown() {
	for _, s := range m.slots {
		if s.taken {
			s.stop.halt(stopShutdown)
		}
	}
	finished := make(chan struct{})
	go func() {
		m.group.Wait()
		close(finished)
	}()
	for {
		select {
		case <-m.done:
		case <-m.counted:
		case <-finished:
			return
		}
	}
}

// partitionsOf returns the number of a namespace's partitions, 0 while it is unknown. It asks the
// source in the background when the number is missing or old.
func (m *Manager) partitionsOf(ctx context.Context, name string) uint32 {
	n := m.partitions[name]
	if n == nil {
		n = &namespace{askAgain: time.Now()}
		m.partitions[name] = n
	}
	if !n.asking && !time.Now().Before(n.askAgain) {
		n.asking = true
		m.group.Go(func() {
			call, cancel := context.WithTimeout(ctx, callTimeout)
			defer cancel()
			count, err := m.o.Source.Partitions(call, name)
			m.counted <- counted{name, count, err}
		})
	}
	return n.partitions
}

// noteGrowth has the source asked again soon if an owner has found more partitions.
func (m *Manager) noteGrowth(f *changefeed.Feed) {
	n := m.partitions[f.Spec.Namespace]
	if n == nil {
		return
	}
	for _, p := range f.Progress {
		if p.Partitions > n.partitions {
			n.askAgain = earlier(n.askAgain, n.answered.Add(again))
		}
	}
}

// count handles the source's answer. An unknown namespace counts as one partition, so that a worker
// runs and reports the problem in the changefeed's status.
func (m *Manager) count(c counted) {
	n := m.partitions[c.namespace]
	n.asking, n.answered = false, time.Now()
	switch {
	case c.err == nil:
		n.partitions, n.askAgain = c.partitions, time.Now().Add(5*time.Minute)
	case isUnknown(c.err):
		n.partitions, n.askAgain = max(n.partitions, 1), time.Now().Add(30*time.Second)
	default:
		m.o.Logger.Warn("the number of a namespace's partitions is unknown", "namespace", c.namespace, "err", c.err)
		n.askAgain = time.Now().Add(2 * time.Second)
	}
}

// orphan is a partition of a removed changefeed.
type orphan struct {
	spec      *changefeed.Spec
	partition uint32
}

// endRemovedHolds ends the log's holds for changefeeds that are missing in a new view. Another process's
// partitions are left to that process. Partitions that run here follow when their claims are over.
func (m *Manager) endRemovedHolds(ctx context.Context, view *changefeed.View) {
	var all []orphan
	for id, f := range m.view.Feeds {
		if view.Feeds[id] != nil {
			continue
		}
		for n := range m.partitionsOf(ctx, f.Spec.Namespace) {
			owner, owned := f.Owners[n]
			s := m.slots[slotKey{id, n}]
			if (!owned || owner.Process == m.o.Process) && (s == nil || !s.taken) {
				all = append(all, orphan{&f.Spec, n})
			}
		}
	}
	m.endHolds(ctx, all)
}

func (m *Manager) endHolds(ctx context.Context, all []orphan) {
	if len(all) == 0 {
		return
	}
	m.group.Go(func() {
		for _, o := range all {
			call, cancel := context.WithTimeout(ctx, callTimeout)
			endHold(call, &m.o, o.spec, o.partition)
			cancel()
		}
	})
}

// freed deletes the slot of a claim that is over.
func (m *Manager) freed(ctx context.Context, key slotKey) {
	if m.view.Feeds[key.feed] == nil {
		m.endHolds(ctx, []orphan{{m.slots[key].stop.spec, key.partition}})
	}
	delete(m.slots, key)
}
