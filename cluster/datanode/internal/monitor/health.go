package monitor

import (
	"context"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cdc/base/catchup"
	"github.com/zankv/zankv/cdc/base/secure"
	"github.com/zankv/zankv/cdc/base/wakeup"
	"github.com/zankv/zankv/cluster/datanode/internal/admin"
	"github.com/zankv/zankv/cluster/datanode/internal/auth"
	"github.com/zankv/zankv/cluster/datanode/internal/disk"
	"github.com/zankv/zankv/cluster/datanode/internal/feedcache"
	"github.com/zankv/zankv/cluster/datanode/internal/fitness"
	"github.com/zankv/zankv/cluster/datanode/internal/lifecycle"
	"github.com/zankv/zankv/cluster/datanode/internal/metacache"
	"github.com/zankv/zankv/cluster/datanode/internal/reach"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/engine/iobudget"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/placement"
	"github.com/zankv/zankv/cluster/monitoring/health"
	"github.com/zankv/zankv/cluster/monitoring/panics"
	"github.com/zankv/zankv/cluster/multiraft"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/resp"
	"github.com/zankv/zankv/wal"
)

// How often the node checks itself, in election timeouts. Reading the stores' figures costs more
// than all other checks. etcd is asked rarely, because it writes a line to its log whenever it is
// asked for its alarms.
const (
	lookEvery       = 2
	lookStoresEvery = 10
	askEtcdEvery    = 20
)

const (
	// healthWait bounds how long a request waits for a new check. It is below the second that
	// Kubernetes allows a probe.
	healthWait = 500 * time.Millisecond
	// outdated is the number of election timeouts without a new check after which the node counts
	// as stalled.
	outdated = 10
)

// HealthOptions configures a Health.
type HealthOptions struct {
	Self    meta.Node // as it registers
	Meta    *metacache.Cache
	Table   *replicas.Table
	Log     *wal.Log
	Raft    *multiraft.Node
	Space   *disk.Space
	Latency *disk.Latency
	Front   *resp.Server
	Gate    *secure.Gate
	Auth    *auth.Guard
	Keeper  *lifecycle.Keeper
	Scrubs  *admin.Scrubs
	Clocks  *Clocks
	Fitness *fitness.Meter
	Reach   *reach.Checker
	Feeds   *feedcache.Cache // may be nil
	Panics  *panics.Recorder // may be nil

	EngineReads func() engine.ReadStats
	Disk        *iobudget.Budget
}

// Health checks the node and judges the result. One goroutine does the checks. Requests read its
// latest result or ask it for a new one.
type Health struct {
	o    HealthOptions
	last atomic.Pointer[checkResult]
	etcd atomic.Pointer[health.Etcd]
	wake chan struct{}
	// driver has the placement driver's last message; nil before the first.
	driver atomic.Pointer[health.Driver]

	// The goroutine of Run owns the fields below.
	watch   health.Watch
	stores  map[string]storeState
	storeAt time.Time
	ends    map[string]uint64
	caught  map[followerOf]time.Time
	meters  map[followerOf]catchup.Meter
}

// checkResult is the result of one check.
type checkResult struct {
	picture *health.Picture
	report  *health.Report
	next    chan struct{} // closed when a newer result is stored
}

type storeState struct {
	stopped bool
	errors  uint64
}

type followerOf struct {
	partition string
	node      uint64
}

// NewHealth returns a Health that reports the node as opening until its first check.
func NewHealth(o HealthOptions) *Health {
	m := &Health{o: o, wake: make(chan struct{}, 1)}
	m.etcd.Store(&health.Etcd{Away: "it hasn't answered since the node started"})
	m.caught, m.meters = map[followerOf]time.Time{}, map[followerOf]catchup.Meter{}
	first := &health.Picture{Node: uint64(o.Self.ID), Now: time.Now(), Opening: true}
	m.last.Store(&checkResult{picture: first, report: m.watch.Judge(first), next: make(chan struct{})})
	return m
}

// Routes adds the routes about health and readiness.
func (m *Health) Routes(mux *http.ServeMux) {
	mux.HandleFunc("GET /ping", m.ping)
	mux.HandleFunc("GET /health", m.healthy)
	mux.HandleFunc("POST /health/driver", m.hearDriver)
	mux.HandleFunc("POST /cluster/backups/{namespace}", m.noteBackup)
	mux.HandleFunc("GET /node/allready", m.allReady)
	mux.HandleFunc("GET /cluster/israftsynced/{partition}", m.isSynced)
	mux.HandleFunc("GET /tls", func(w http.ResponseWriter, _ *http.Request) { nodeapi.Reply(w, m.o.Gate.Report()) })
}

// Run checks the node until ctx ends.
func (m *Health) Run(ctx context.Context) error {
	ticker := time.NewTicker(lookEvery * m.o.Raft.ElectionTimeout())
	defer ticker.Stop()
	for {
		p := m.Look(ctx)
		if ctx.Err() != nil {
			return nil
		}
		now := &checkResult{picture: p, report: m.watch.Judge(p), next: make(chan struct{})}
		close(m.last.Swap(now).next)
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		case <-m.wake:
		}
	}
}

// WatchEtcd reads etcd's size and alarms until ctx ends.
func (m *Health) WatchEtcd(ctx context.Context) error {
	ticker := time.NewTicker(askEtcdEvery * m.o.Raft.ElectionTimeout())
	defer ticker.Stop()
	for {
		u, err := m.o.Meta.Usage(ctx)
		now := health.Etcd{Size: uint64(u.Bytes), Used: uint64(u.UsedBytes), Quota: uint64(u.QuotaBytes), Alarms: u.Alarms}
		now.Unasked = u.Unasked
		for _, member := range u.Members {
			now.Members = append(now.Members, health.EtcdMember(member))
		}
		if err != nil {
			now.Away = err.Error()
		}
		m.etcd.Store(&now)
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
	}
}

// Report returns the node's current report. While the node is ready, it is checked once an election
// timeout at most, however many requests come.
func (m *Health) Report() *health.Report {
	s := m.last.Load()
	if s.report.Ready && time.Since(s.picture.Now) < m.o.Raft.ElectionTimeout() {
		return s.report
	}
	wakeup.Send(m.wake)
	timeout := time.NewTimer(healthWait)
	defer timeout.Stop()
	select {
	case <-s.next:
		return m.last.Load().report
	case <-timeout.C:
	}
	pace := m.o.Latency.Now() // the check may wait for the disk itself
	if time.Since(s.picture.Now) < outdated*m.o.Raft.ElectionTimeout() &&
		(pace.Hung == "" || s.picture.Pace.Hung != "") {
		return s.report
	}
	var w health.Watch
	return w.Judge(&health.Picture{Node: uint64(m.o.Self.ID), Now: time.Now(), Stalled: true, Pace: pace})
}

// healthy answers GET /health: 200 if the node can serve clients, else 503. Placement drivers ask
// with brief=true. With voter=true it is also 503 if the other nodes can't rely on this one.
func (m *Health) healthy(w http.ResponseWriter, r *http.Request) {
	report, status := m.Report(), http.StatusOK
	if r.URL.Query().Get("voter") == "true" && m.unreliable(report) {
		status = http.StatusServiceUnavailable
	}
	if r.URL.Query().Get("brief") == "true" {
		report = report.Brief() // without keys, because drivers show it to anybody
	} else {
		report = report.For(m.o.Auth.Readable(r))
	}
	if !report.Ready {
		status = http.StatusServiceUnavailable
	}
	nodeapi.ReplyStatus(w, status, report)
}

// unreliable reports whether a finding makes the other nodes unsafe to stop. That counts only while one of them has
// disk space: when all disks are full, clients must still reach a node to read and delete.
func (m *Health) unreliable(report *health.Report) bool {
	doubts := health.Doubts{}
	doubts.Add(report, health.DiskFull)
	return doubts.Concern(uint64(m.o.Self.ID)) && m.o.Raft.OtherHasSpace()
}

// ping answers GET /ping. The status is 200 as long as the process lives; the text says whether the
// node can serve clients. A supervisor that restarts dead processes must not restart one that waits
// for the other nodes.
func (m *Health) ping(w http.ResponseWriter, _ *http.Request) {
	report := m.Report()
	if report.Ready {
		_, _ = w.Write([]byte("OK"))
		return
	}
	_, _ = fmt.Fprintf(w, "not ready: %s\n", report.Why())
}

// Look makes a new picture of the node.
func (m *Health) Look(ctx context.Context) *health.Picture {
	judged := m.o.Fitness.State()
	p := &health.Picture{
		Node: uint64(m.o.Self.ID), Now: time.Now(), Election: m.o.Raft.ElectionTimeout(), Disk: m.o.Space.Disk(),
		Etcd: *m.etcd.Load(), Lag: judged.Lag, Verdict: judged.Verdict, Cut: judged.Cut, Reach: m.o.Reach.Look(),
	}
	p.Pace, p.LogCutTo, p.LogDisk = m.o.Latency.Now(), m.o.Space.LogCutTo(), m.o.Space.LogDisk()
	log := m.o.Log.Stats()
	p.LogDamaged, p.LogDamagedAt = log.DamagedFile, log.DamagedAt
	p.ClientsRefused = m.o.Front.LackedMemory()
	lookAtTenants(m.o.Front, p)
	for _, c := range m.o.Panics.Counts() {
		p.Panics = append(p.Panics, health.Panic{Command: c.Command, At: c.Last})
	}
	reads := m.o.EngineReads()
	p.ReadsWaiting, p.ReadLatency = reads.Waiting, reads.Latency
	s := m.o.Disk.Strain()
	p.Saturation = health.Saturation{
		Operations: s.Operations, Bytes: s.Bytes, ByOperations: s.ByOperations(), ByBound: s.ByBound,
	}
	p.Opening = m.o.Table.Opening()
	patience := healthWait / 2
	if p.Pace.Hung == "" { // the loop answers between two writes, so a slow disk is no stall
		patience += 2 * m.o.Fitness.State().Sync
	}
	surveying, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	groups, err := m.o.Raft.Survey(surveying)
	p.Stalled = err != nil
	m.lookAtReplicas(p, groups)
	p.Clock, p.Certificate, p.Lifetimes = m.o.Clocks.lookAtClock(), m.o.Gate.Certificate(), m.o.Gate.Lifetimes()
	p.Unresolved = m.o.Auth.Names.Unresolved()
	p.Damaged = m.o.Keeper.Rebuilds.Damaged(groups)
	if d := m.driver.Load(); d != nil {
		p.Driver = *d
	}
	m.o.Scrubs.AddTo(p)
	p.FullSyncs = lookAtFullSyncs(m.o.Table)
	if p.Pace.Hung == "" { // a store may not answer
		p.Imports = lookAtImports(m.o.Table)
	}
	if view := m.o.Meta.View(); !view.Saved { // a saved view doesn't say which nodes are running
		lookAtCluster(p, view)
		p.LateBackups, p.Restores = lateBackups(view, p.Now), unfinishedRestores(view)
		m.lookAtPlacement(p, view)
		p.Displaced = displacements(view, m.o.Self.ID, p.Replicas)
	}
	p.StaleNamespaces = m.o.Meta.StaleMetadata(groups)
	if m.o.Feeds != nil {
		p.StaleNamespaces = append(p.StaleNamespaces, m.o.Feeds.Stale()...)
	}
	p.LostNamespaces = m.o.Meta.Lost()
	return p
}

func (m *Health) lookAtReplicas(p *health.Picture, groups []multiraft.GroupState) {
	byID := make(map[uint64]*multiraft.GroupState, len(groups))
	for i := range groups {
		byID[groups[i].Group] = &groups[i]
	}
	if p.Now.Sub(m.storeAt) >= lookStoresEvery*p.Election && p.Pace.Hung == "" { // a store may not answer
		m.storeAt, m.stores = p.Now, m.lookAtStores()
	}
	ends := make(map[string]uint64, len(groups))
	for ns, r := range m.o.Table.All {
		if !r.Group().Member() { // it joins, or was removed
			continue
		}
		one := health.Replica{Namespace: ns.Config.Name, Partition: r.Name(), Applied: r.Applied()}
		one.WriteStopped, one.EngineErrors = m.stores[r.Name()].stopped, m.stores[r.Name()].errors
		if c, ok := r.LongCommand(); ok {
			one.Long = health.LongCommand(c)
		}
		lead := r.Leadership()
		if g := byID[ns.Meta.GroupID(int(r.Partition()))]; g != nil {
			lead, one.Last, one.Commit, one.LostHistory = g.Leadership, g.Last, g.Commit, g.Rejoining
			one.Followers = m.followers(p, &one, g)
			ends[one.Partition] = g.Last
		}
		if r.Late() { // its entries wait on purpose
			one.Applied = max(one.Applied, one.Commit)
		}
		one.Leader = uint64(r.Members()[lead.Leader])
		p.Replicas = append(p.Replicas, one)
	}
	m.ends = ends
}

func (m *Health) lookAtStores() map[string]storeState {
	all := map[string]storeState{}
	for _, r := range m.o.Table.All {
		if r.Late() {
			continue
		}
		if m, open := r.EngineMetrics(); open {
			all[r.Name()] = storeState{stopped: m.WriteStopped, errors: m.BackgroundErrors}
		}
	}
	return all
}

// followers returns the state of the other replicas of a partition that is led here. The log knows
// its entries' times only roughly. So the lag is also bounded by the time since the follower had
// the whole log of an earlier check.
func (m *Health) followers(p *health.Picture, r *health.Replica, g *multiraft.GroupState) (all []health.Follower) {
	for _, f := range g.Followers {
		one := health.Follower{Node: uint64(f.Node), Heard: f.Heard, DiskFull: f.Space == multiraft.SpaceNone}
		of := followerOf{r.Partition, one.Node}
		if caught := m.caught[of]; caught.IsZero() || f.Match >= m.ends[r.Partition] {
			m.caught[of] = p.Now
		}
		if f.Match < g.Last {
			tail := m.o.Log.Group(g.Group).Tail(f.Match)
			one.Entries, one.Bytes = g.Last-f.Match, tail.Bytes
			one.Age = max(min(p.Now.Sub(m.caught[of]), p.Now.Sub(tail.Oldest)), 0)
		}
		if log := m.o.Log.Group(g.Group).Stats(); one.Bytes > 0 && f.Match+1 >= log.First { // it reads the log
			meter := m.meters[of]
			one.Rates = meter.Observe(p.Now, float64(log.Appended), float64(log.Appended)-float64(one.Bytes))
			m.meters[of] = meter
		} else {
			delete(m.meters, of)
		}
		all = append(all, one)
	}
	return all
}

// lookAtCluster adds the nodes that should hold replicas, the partitions none of whose nodes is
// running, and those that are spread poorly.
func lookAtCluster(p *health.Picture, view *meta.View) {
	holders := map[meta.NodeID]bool{}
	for _, ns := range view.Namespaces {
		for i := range ns.Partitions {
			there := false
			for _, id := range ns.Partitions[i].Placement.Nodes {
				node := view.Nodes[id]
				up := node != nil && node.Live
				holders[id], there = up, there || up
			}
			if !there {
				p.Unserved = append(p.Unserved, meta.PartitionID{Namespace: ns.Name, Number: i}.String())
			}
		}
	}
	for _, e := range placement.Exposed(view) {
		p.Exposed = append(p.Exposed,
			health.Exposure{Partition: e.Partition.String(), DC: e.DC, There: e.There, Voters: e.Voters})
	}
	for id, up := range holders {
		one := health.Node{ID: uint64(id), Up: up || uint64(id) == p.Node}
		if node := view.Nodes[id]; node != nil {
			one.Address = nodeapi.Address(&node.Node)
		}
		p.Nodes = append(p.Nodes, one)
	}
}
