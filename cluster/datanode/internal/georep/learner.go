package georep

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cluster/datanode/internal/metacache"
	"github.com/zankv/zankv/cluster/meta"
)

const (
	// syncerReach is how long both clusters may take to answer a syncer that starts, syncerPause
	// the time until the next attempt.
	syncerReach = 30 * time.Second
	syncerPause = 2 * time.Second
)

// learner runs the syncer of a node with a SyncRole.
type learner struct {
	o  *Options
	mu struct {
		sync.Mutex
		running    Syncer // nil while there is none
		normalInit bool
		changed    chan struct{} // closed when normalInit changes
	}
}

func newLearner(o *Options) *learner {
	l := &learner{o: o}
	l.mu.normalInit, l.mu.changed = o.SyncRole.NormalInit, make(chan struct{})
	return l
}

func (l *learner) set(running Syncer) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.running = running
}

func (l *learner) current() Syncer {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.running
}

// setNormalInit starts the syncer again if the value changes.
func (l *learner) setNormalInit(on bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.normalInit != on {
		l.mu.normalInit = on
		close(l.mu.changed)
		l.mu.changed = make(chan struct{})
	}
}

func (l *learner) wanted() (normalInit bool, changed <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.normalInit, l.mu.changed
}

// Collect adds the syncer's metrics to the node's.
func (l *learner) Collect(out chan<- prometheus.Metric) {
	if running := l.current(); running != nil {
		running.Collect(out)
	}
}

// learns returns the number of partitions in which this node is a learner of its role, and of
// those in which it is the active one.
func (l *learner) learns(v *meta.View) (all, active int) {
	for _, ns := range v.Namespaces {
		for i := range ns.Partitions {
			if at := slices.Index(ns.Partitions[i].Placement.Learners[l.o.SyncRole.Name], l.o.ID); at >= 0 {
				if all++; at == 0 {
					active++
				}
			}
		}
	}
	return all, active
}

// run runs the syncer while metadata places learners here, until ctx ends. It begins when placed is
// closed.
func (l *learner) run(ctx context.Context, placed <-chan struct{}) error {
	said := ""
	select {
	case <-placed:
	case <-ctx.Done():
	}
	for ctx.Err() == nil {
		normalInit, changed := l.wanted()
		// Only one node may set the other cluster's positions.
		due := func(v *meta.View) bool { all, active := l.learns(v); return active > 0 || all > 0 && !normalInit }
		if !l.awaitView(ctx, changed, due) {
			continue
		}
		run, stop := context.WithCancel(ctx)
		var watch sync.WaitGroup
		watch.Go(func() {
			l.awaitView(run, changed, func(v *meta.View) bool { return !due(v) })
			stop()
		})
		err := l.syncOnce(run, normalInit)
		over := run.Err() != nil
		stop()
		watch.Wait()
		if err == nil || over {
			said = ""
			continue
		}
		if err.Error() != said {
			said = err.Error()
			l.o.Logger.Warn("no changes are sent to the other cluster; retrying", "err", err)
		}
		_ = wait.For(ctx, syncerPause) // the loop looks at ctx
	}
	return nil
}

// awaitView waits until a view satisfies ok. It returns false if ctx or changed ended the wait.
func (l *learner) awaitView(ctx context.Context, changed <-chan struct{}, ok func(*meta.View) bool) bool {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	views := l.o.Meta.Watch(ctx)
	for {
		select {
		case v, open := <-views:
			if !open {
				return false
			}
			if ok(v) {
				return true
			}
		case <-changed:
			return false
		case <-ctx.Done():
			return false
		}
	}
}

func (l *learner) syncOnce(ctx context.Context, normalInit bool) (err error) {
	reach, cancel := context.WithTimeout(ctx, syncerReach)
	defer cancel()
	// This node isn't among them, because the claims of a process that dies are free at once if
	// another node holds them.
	nodes := metacache.GRPCAddresses(l.o.Meta.View())
	if len(nodes) == 0 {
		return errors.New("no data node of the cluster is up")
	}
	s, err := l.o.SyncRole.Open(reach, SyncSource{
		Process: l.o.Address, Nodes: nodes, Feed: l.o.Feeds.ForLearner(l.o.ID, l.o.SyncRole.Name),
		NormalInit: normalInit,
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	l.set(s)
	defer l.set(nil)
	return s.Run(ctx)
}
