package syncer

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/zankv/zankv/cdc/changefeed"
	"github.com/zankv/zankv/cdc/changefeed/worker"
	"github.com/zankv/zankv/cdc/client"
)

// verified returns the partitions that this process carries, and then those that no process does. A lag of 0 in it
// was checked during this call: see worker.VerifyLags.
func (s *Syncer) verified() []Partition {
	ctx, cancel := context.WithTimeout(s.calls, worker.VerifyWithin)
	defer cancel()
	// Not s.from, which answers from a cache.
	source, last, listed := topologist(s.leaders), s.leaders.LastEvent, true
	if c, ok := s.end.(*consumer); ok {
		source, last, listed = c, c.LastEvent, c.Refresh(ctx) == nil
	}
	counts, complete := s.partitionCounts(ctx, source)
	all := s.Partitions()
	all = append(all, s.unattended(counts, all)...)
	running := make([]*worker.Running, len(all))
	for i := range all {
		running[i] = &all[i].Running
		// Without the list, a database may be missing from the answer.
		if f := &running[i].Progress.Figures; !listed || !complete || all[i].FullSync != nil {
			f.LagEntries = max(f.LagEntries, 1)
		}
	}
	worker.VerifyLags(ctx, running, last)
	return all
}

// partitionCount is the number of a database's partitions in the source.
type partitionCount struct {
	name       string
	partitions uint32
}

// partitionCounts asks the source for the databases of the replicated namespaces. The newest may lack a changefeed.
// If the source doesn't answer, it returns at least one partition of each known database.
func (s *Syncer) partitionCounts(ctx context.Context, source topologist) (all []partitionCount, complete bool) {
	known := s.known()
	top, err := source.Topology(ctx, "")
	if err != nil {
		for name := range known {
			all = append(all, partitionCount{name, 1})
		}
		return all, false
	}
	for _, name := range slices.Sorted(slices.Values(top.GetNamespaces())) {
		if known[name] || known[client.DatabaseOf(top, name).Home] {
			all = append(all, partitionCount{name: name})
		}
	}
	var asking sync.WaitGroup
	for i := range all {
		asking.Go(func() {
			if c, ok := s.end.(*consumer); ok {
				all[i].partitions, _ = c.Partitions(ctx, all[i].name) // 0 stands for the error
			} else if top, err := source.Topology(ctx, all[i].name); err == nil {
				all[i].partitions = uint32(len(top.Partitions))
			}
		})
	}
	asking.Wait()
	return all, !slices.ContainsFunc(all, func(c partitionCount) bool { return c.partitions == 0 })
}

// unattended returns the partitions that no process carries, because they are new, paused or failed. Otherwise no
// syncer would show their lag.
func (s *Syncer) unattended(counts []partitionCount, carried []Partition) (all []Partition) {
	feeds, own := s.registry.View().Feeds, map[string]bool{}
	for i := range carried {
		own[carried[i].Name()] = true
	}
	for _, c := range counts {
		for n := range max(c.partitions, 1) {
			p := Partition{Running: worker.Running{Feed: s.id(c.name), Namespace: c.name, Partition: n}}
			p.Progress.State = changefeed.Warning
			if f := feeds[p.Feed]; f != nil {
				if owner, owned := f.Owners[n]; owned && owner.Process != s.o.Name {
					continue
				}
				p.Progress = f.Progress[n]
				p.Progress.Figures = changefeed.Figures{}
				p.Progress.State, p.Progress.Trouble = worker.Standing(f, n, time.Now())
			}
			if !own[p.Name()] {
				all = append(all, p)
			}
		}
	}
	return all
}
