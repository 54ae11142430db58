package placedriver

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/monitoring/health"
	"github.com/zankv/zankv/cluster/nodeapi"
)

const (
	// asked bounds how many nodes are asked at the same time.
	asked = 32
	// sizesEvery is the time between two questions for a node's sizes, which cost more than the
	// state of its groups.
	sizesEvery = time.Minute
	// renewalGap is the least time between two surveys that the console's visitors cause.
	renewalGap = 250 * time.Millisecond
	// A new leader's first heartbeat takes a tick, which is 100 ms by default.
	settlePause, settleTries = 150 * time.Millisecond, 2
)

// survey is an immutable picture of the cluster: the metadata, and what the data nodes say.
type survey struct {
	at     time.Time
	view   *meta.View
	groups map[meta.PartitionID]*group // without those whose leader didn't answer
	silent map[meta.NodeID]error       // live nodes that didn't answer
	sizes  map[meta.NodeID]*nodeSizes
	// unfinished has the reports of silent nodes that still gave one, as when their disk hangs; else nil.
	unfinished  map[meta.NodeID]*health.Report
	testimonies map[meta.PartitionID]*testimony
	soundness
}

// with returns the survey with newer metadata, and without the groups of namespaces that were purged since.
func (s *survey) with(view *meta.View) *survey {
	now := *s
	now.view, now.groups = view, maps.Clone(s.groups)
	maps.DeleteFunc(now.groups, func(id meta.PartitionID, _ *group) bool {
		return groupID(view, id) != groupID(s.view, id)
	})
	return &now
}

// groupID returns the id of a partition's raft group, or 0 if there is no such partition. A recreated
// namespace has the same partition names as its predecessor, but other ids.
func groupID(v *meta.View, id meta.PartitionID) uint64 {
	if v.Partition(id) == nil {
		return 0
	}
	return v.Namespaces[id.Namespace].GroupID(id.Number)
}

// describes reports whether r is about a partition of the view. A node reports the groups of a purged
// namespace until it learns of the purge. Earlier releases don't tell the id.
func describes(r *nodeapi.RaftGroup, v *meta.View, id meta.PartitionID) bool {
	gid := groupID(v, id)
	return gid != 0 && r.Partition == id.String() && (r.GroupID == gid || r.GroupID == 0)
}

// nodeSizes holds the sizes that a node reported.
type nodeSizes struct {
	at          time.Time
	disk, free  int64
	reclaimable int64  // from the log
	holder      string // see nodeapi.Disk
	spare       int64
	partitions  map[uint64]stored       // those that it leads, by group id
	roundTrips  map[meta.NodeID]float64 // in seconds
}

// stored describes the store of a partition's leader.
type stored struct {
	bytes  int64 // in files and memtables
	closed bool  // to clients
}

// stored returns what a partition's last known leader has reported.
func (s *survey) stored(id meta.PartitionID) (last stored) {
	var at time.Time
	gid := groupID(s.view, id)
	for _, n := range s.sizes {
		if one, ok := n.partitions[gid]; ok && n.at.After(at) {
			last, at = one, n.at
		}
	}
	return last
}

// surveyor makes surveys. All methods may be called from any goroutine.
type surveyor struct {
	client   *client
	meta     meta.Watcher
	interval time.Duration
	last     atomic.Pointer[survey]
	// sizesFrom is the time before which sizes are out of date.
	sizesFrom atomic.Pointer[time.Time]
	// making holds a token while a survey is made. That may take a request's timeout, and a goroutine
	// that waits for a mutex would stop the virtual clock of a test.
	making chan struct{}
}

func (s *surveyor) init(c *client, m meta.Watcher, interval time.Duration) {
	s.client, s.meta, s.interval = c, m, interval
	s.making = make(chan struct{}, 1)
	s.last.Store(&survey{view: m.View()})
	s.sizesFrom.Store(&time.Time{})
}

// recent returns a survey that isn't older than the interval. It makes one if necessary.
func (s *surveyor) recent(ctx context.Context) *survey {
	if last := s.last.Load(); time.Since(last.at) < s.interval {
		return last
	}
	s.making <- struct{}{}
	defer func() { <-s.making }()
	if last := s.last.Load(); time.Since(last.at) < s.interval {
		return last
	}
	return s.makeLocked(ctx)
}

// settled returns a survey for people. If the given one was made right after an election, it would show a
// healthy partition without a quorum. So settled repeats it, unless silent nodes would make that slow.
func (s *surveyor) settled(ctx context.Context, now *survey) *survey {
	for range settleTries {
		elected := slices.ContainsFunc(slices.Collect(maps.Values(now.groups)), (*group).unheard)
		if !elected || len(now.silent) > 0 || wait.For(ctx, settlePause) != nil {
			break
		}
		now = s.fresh(ctx)
	}
	return now
}

// renewSizes waits for a survey with new sizes that began after the call, so that a page shows what its
// visitor has just changed. Callers that wait together share one survey.
func (s *surveyor) renewSizes(ctx context.Context) {
	called := time.Now()
	if wait.For(ctx, s.sizesFrom.Load().Add(renewalGap).Sub(called)) != nil {
		return
	}
	s.making <- struct{}{}
	defer func() { <-s.making }()
	if !s.sizesFrom.Load().After(called) {
		s.sizesFrom.Store(new(time.Now()))
		s.makeLocked(ctx)
	}
}

// fresh makes a survey.
func (s *surveyor) fresh(ctx context.Context) *survey {
	s.making <- struct{}{}
	defer func() { <-s.making }()
	return s.makeLocked(ctx)
}

func (s *surveyor) makeLocked(ctx context.Context) *survey {
	before := s.last.Load().with(s.meta.View())
	now := &survey{
		at: time.Now(), view: before.view, soundness: newSoundness(),
		groups: map[meta.PartitionID]*group{}, silent: map[meta.NodeID]error{}, sizes: map[meta.NodeID]*nodeSizes{},
		unfinished: map[meta.NodeID]*health.Report{},
	}
	var mu sync.Mutex
	var asking errgroup.Group
	asking.SetLimit(asked)
	for _, n := range now.view.LiveNodes() {
		asking.Go(func() error {
			var reports []nodeapi.RaftGroup
			found, err := s.client.report(ctx, &n.Node)
			if err == nil {
				reports, err = s.client.groups(ctx, &n.Node, "", true)
			}
			sizes := s.sizes(ctx, &n.Node, before.sizes[n.ID], err == nil)
			mu.Lock()
			defer mu.Unlock()
			if now.sizes[n.ID] = sizes; err != nil {
				now.silent[n.ID], now.unfinished[n.ID] = err, found
				return nil
			}
			now.note(n.ID, found)
			for i := range reports {
				now.add(n.ID, &reports[i])
			}
			return nil
		})
	}
	_ = asking.Wait() // no question returns an error
	now.testimonies = s.askVoters(ctx, now)
	for id, g := range now.groups {
		g.steady(before.groups[id])
		now.mark(g, &now.view.Partition(id).Placement)
	}
	if ctx.Err() == nil {
		s.last.Store(now)
	}
	return now
}

// sizes returns a node's sizes. The earlier ones stay valid for a while, and if the node doesn't
// answer.
func (s *surveyor) sizes(ctx context.Context, n *meta.Node, before *nodeSizes, answers bool) *nodeSizes {
	if before == nil {
		before = &nodeSizes{}
	}
	if !answers || time.Since(before.at) < sizesEvery && !before.at.Before(*s.sizesFrom.Load()) {
		return before
	}
	view := s.meta.View()
	stats, err := s.client.stats(ctx, n, true)
	if err != nil {
		return before
	}
	now := &nodeSizes{at: time.Now(), disk: int64(stats.Disk.Size), free: int64(stats.Disk.Free)}
	now.reclaimable, now.partitions = int64(stats.Disk.Reclaimable), map[uint64]stored{}
	now.roundTrips, now.holder, now.spare = stats.RoundTrips, stats.Disk.Holder, stats.Disk.Spare
	for _, p := range stats.Stats.Partitions {
		if id, err := meta.ParsePartitionID(p.Name); err == nil {
			now.partitions[groupID(view, id)] = stored{int64(p.DiskBytes + p.MemtableBytes), p.SyncerWriteOnly}
		}
	}
	return now
}

// add adds a group. Of two nodes that both claim to lead it, the one with the higher term counts.
func (s *survey) add(from meta.NodeID, r *nodeapi.RaftGroup) {
	id, err := meta.ParsePartitionID(r.Partition)
	if err != nil || !describes(r, s.view, id) {
		return
	}
	if other := s.groups[id]; other == nil || other.term < r.Stat.Term {
		s.groups[id] = newGroup(from, r)
	}
}

// steady lets a follower count as active if it was active at the survey before. Nodes of earlier
// releases forget at each election timeout which followers answered, so a single look may miss one.
func (g *group) steady(before *group) {
	g.seen = map[uint64]bool{}
	for id, f := range g.progress {
		g.seen[id] = f.Active
		if before != nil && before.term == g.term && before.seen[id] {
			f.Active = true
			g.progress[id] = f
		}
	}
}

// find asks for a partition's group: first the node that led it before, then the others.
func (s *surveyor) find(ctx context.Context, p *meta.PartitionView, before meta.NodeID) *group {
	view := s.meta.View()
	id := p.Placement.Partition
	for i, node := range slices.Concat([]meta.NodeID{before, p.Leader.Node}, p.Placement.Nodes) {
		n := view.Nodes[node]
		if n == nil || i > 0 && node == before {
			continue
		}
		reports, err := s.client.groups(ctx, &n.Node, id.Namespace, true)
		if err != nil {
			continue
		}
		for i := range reports {
			if describes(&reports[i], view, id) {
				return newGroup(node, &reports[i])
			}
		}
	}
	return nil
}
