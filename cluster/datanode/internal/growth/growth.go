// Package growth is a data node's part when a namespace multiplies its partitions. It follows the order in the
// namespace's metadata: it has the replicas copied, holds the clients during an attempt to seal the partitions, and
// withdraws an attempt that takes too long. Package lifecycle opens the new partitions.
//
// cluster/placedriver/growth/DESIGN.md has the whole design.
package growth

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/zankv/zankv/cluster/datanode/internal/disk"
	"github.com/zankv/zankv/cluster/datanode/internal/feeds"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/resp"
)

// Options are the parts of the node that a Service uses.
type Options struct {
	ID      meta.NodeID
	DataDir string
	LogOnly bool // the node keeps logs and no keys
	Meta    meta.Store
	Table   *replicas.Table
	Front   *resp.Server
	Feeds   *feeds.Service
	Space   *disk.Space
	Logger  *slog.Logger
}

// Service is the node's part in all growths.
type Service struct {
	o        Options
	copies   copies
	holds    holds
	spanning spanning
}

// New returns a Service that does nothing until Run.
func New(o Options) *Service {
	s := &Service{o: o}
	s.copies = copies{o: &s.o, changing: semaphore.NewWeighted(meta.MaxGrownPartitions), failed: map[string]failure{}}
	s.holds = holds{o: &s.o, byName: map[string]*hold{}}
	s.spanning = spanning{o: &s.o, started: time.Now()}
	return s
}

const (
	// lookEvery is the time between two looks at the copies, and hurriedEvery at anything that clients wait for.
	lookEvery    = 500 * time.Millisecond
	hurriedEvery = 5 * time.Millisecond
)

// Run follows the metadata until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	if s.o.LogOnly {
		return nil
	}
	var group sync.WaitGroup
	defer group.Wait()
	// Opening the stores of copies takes a while, and must not delay a hold.
	group.Go(func() { s.follow(ctx, s.copies.tend) })
	group.Go(func() { s.follow(ctx, starts{&s.o}.tend) })
	s.follow(ctx, func(v *meta.View) time.Duration { return s.holds.tend(ctx, v, &group) })
	return nil
}

// follow calls tend for each view, and again after the time that it returns, unless that is 0.
func (s *Service) follow(ctx context.Context, tend func(*meta.View) time.Duration) {
	views := s.o.Meta.Watch(ctx)
	for view, ok := <-views; ok; {
		var again <-chan time.Time
		if pause := tend(view); pause > 0 {
			again = time.After(pause)
		}
		select {
		case view, ok = <-views:
		case <-again:
		}
	}
}

// held returns this node's replicas of a namespace and its databases.
func (o *Options) held(home string) (all []replicas.Held) {
	family, _ := o.Table.Family(home) // an unknown namespace has none
	for _, ns := range family {
		for i := range ns.Replicas {
			if r := ns.Replica(i); r != nil {
				all = append(all, replicas.Held{Namespace: ns, Replica: r})
			}
		}
	}
	return all
}
