package datanode

import (
	"context"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/placement"
	"github.com/zankv/zankv/cluster/monitoring/health"
	"github.com/zankv/zankv/cluster/multiraft"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/partition"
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

// monitor checks the node and judges the result. One goroutine does the checks. Requests read its
// latest result or ask it for a new one.
type monitor struct {
	last atomic.Pointer[checkResult]
	etcd atomic.Pointer[health.Etcd]
	wake chan struct{}
	// driver has the placement driver's last message; nil before the first.
	driver atomic.Pointer[health.Driver]

	// The goroutine of watchHealth owns the fields below.
	watch   health.Watch
	stores  map[string]storeState
	storeAt time.Time
	ends    map[string]uint64
	caught  map[followerOf]time.Time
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

func (m *monitor) init(id meta.NodeID) {
	m.wake = make(chan struct{}, 1)
	m.etcd.Store(&health.Etcd{Away: "it hasn't answered since the node started"})
	m.caught = map[followerOf]time.Time{}
	first := &health.Picture{Node: uint64(id), Now: time.Now(), Opening: true}
	m.last.Store(&checkResult{picture: first, report: m.watch.Judge(first), next: make(chan struct{})})
}

// watchHealth checks the node until ctx ends.
func (n *Node) watchHealth(ctx context.Context) error {
	ticker := time.NewTicker(lookEvery * n.raft.ElectionTimeout())
	defer ticker.Stop()
	for {
		p := n.look(ctx)
		if ctx.Err() != nil {
			return nil
		}
		now := &checkResult{picture: p, report: n.monitor.watch.Judge(p), next: make(chan struct{})}
		close(n.monitor.last.Swap(now).next)
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		case <-n.monitor.wake:
		}
	}
}

// watchEtcd reads etcd's size and alarms until ctx ends.
func (n *Node) watchEtcd(ctx context.Context) error {
	ticker := time.NewTicker(askEtcdEvery * n.raft.ElectionTimeout())
	defer ticker.Stop()
	for {
		u, err := n.opts.Meta.Usage(ctx)
		now := health.Etcd{Size: uint64(u.Bytes), Used: uint64(u.UsedBytes), Quota: uint64(u.QuotaBytes), Alarms: u.Alarms}
		if err != nil {
			now.Away = err.Error()
		}
		n.monitor.etcd.Store(&now)
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
	}
}

// health returns the node's current report. While the node is ready, it is checked once an election
// timeout at most, however many requests come.
func (n *Node) health() *health.Report {
	s := n.monitor.last.Load()
	if s.report.Ready && time.Since(s.picture.Now) < n.raft.ElectionTimeout() {
		return s.report
	}
	select {
	case n.monitor.wake <- struct{}{}:
	default:
	}
	timeout := time.NewTimer(healthWait)
	defer timeout.Stop()
	select {
	case <-s.next:
		return n.monitor.last.Load().report
	case <-timeout.C:
	}
	pace := n.pace.now() // the check may wait for the disk itself
	if time.Since(s.picture.Now) < outdated*n.raft.ElectionTimeout() && (pace.Hung == "" || s.picture.Pace.Hung != "") {
		return s.report
	}
	var w health.Watch
	return w.Judge(&health.Picture{Node: uint64(n.id), Now: time.Now(), Stalled: true, Pace: pace})
}

// healthy answers GET /health: 200 if the node can serve clients, else 503. Placement drivers ask
// with brief=true.
func (n *Node) healthy(w http.ResponseWriter, r *http.Request) {
	report, status := n.health(), http.StatusOK
	if r.URL.Query().Get("brief") == "true" {
		report = report.Brief()
	}
	if !report.Ready {
		status = http.StatusServiceUnavailable
	}
	nodeapi.ReplyStatus(w, status, report)
}

// ping answers GET /ping. The status is 200 as long as the process lives; the text says whether the
// node can serve clients. A supervisor that restarts dead processes must not restart one that waits
// for the other nodes.
func (n *Node) ping(w http.ResponseWriter, _ *http.Request) {
	report := n.health()
	if report.Ready {
		_, _ = w.Write([]byte("OK"))
		return
	}
	_, _ = fmt.Fprintf(w, "not ready: %s\n", report.Why())
}

// look makes a new picture of the node.
func (n *Node) look(ctx context.Context) *health.Picture {
	p := &health.Picture{Node: uint64(n.id), Now: time.Now(), Election: n.raft.ElectionTimeout(), Disk: n.disk(), Etcd: *n.monitor.etcd.Load()}
	p.Pace, p.LogCutTo = n.pace.now(), n.logCap.cutTo()
	p.ClientsRefused = n.front.LackedMemory()
	select {
	case <-n.placed:
	default:
		p.Opening = true
	}
	surveying, cancel := context.WithTimeout(ctx, healthWait/2)
	defer cancel()
	groups, err := n.raft.Survey(surveying)
	p.Stalled = err != nil
	n.lookAtReplicas(p, groups)
	p.Clock, p.Certificate = n.lookAtClock(), n.gate.Certificate()
	p.Damaged = n.lookAtDamage(groups)
	if d := n.monitor.driver.Load(); d != nil {
		p.Driver = *d
	}
	n.lookAtScrubs(p)
	if view := n.opts.Meta.View(); !view.Saved { // a saved view doesn't say which nodes are running
		lookAtCluster(p, view)
		n.lookAtPlacement(p, view)
	}
	p.StaleNamespaces = n.staleMetadata(groups)
	for _, l := range *n.known.lost.Load() {
		p.LostNamespaces = append(p.LostNamespaces, l.Name)
	}
	return p
}

func (n *Node) lookAtReplicas(p *health.Picture, groups []multiraft.GroupState) {
	m := &n.monitor
	byID := make(map[uint64]*multiraft.GroupState, len(groups))
	for i := range groups {
		byID[groups[i].Group] = &groups[i]
	}
	if p.Now.Sub(m.storeAt) >= lookStoresEvery*p.Election && p.Pace.Hung == "" { // a store may not answer
		m.storeAt, m.stores = p.Now, n.lookAtStores()
	}
	ends := make(map[string]uint64, len(groups))
	n.table.each(func(ns *namespace, r *partition.Replica) bool {
		if !r.Group().Member() { // it joins, or was removed
			return true
		}
		one := health.Replica{Namespace: ns.config.Name, Partition: r.Name(), Applied: r.Applied()}
		one.WriteStopped, one.EngineErrors = m.stores[r.Name()].stopped, m.stores[r.Name()].errors
		lead := r.Leadership()
		if g := byID[ns.meta.GroupID(int(r.Partition()))]; g != nil {
			lead, one.Last, one.Commit, one.LostHistory = g.Leadership, g.Last, g.Commit, g.Rejoining
			one.Followers = n.followers(p, &one, g)
			ends[one.Partition] = g.Last
		}
		if r.Late() { // its entries wait on purpose
			one.Applied = max(one.Applied, one.Commit)
		}
		one.Leader = uint64(r.Members()[lead.Leader])
		p.Replicas = append(p.Replicas, one)
		return true
	})
	m.ends = ends
}

func (n *Node) lookAtStores() map[string]storeState {
	all := map[string]storeState{}
	n.table.each(func(_ *namespace, r *partition.Replica) bool {
		if r.Late() {
			return true
		}
		if m, open := r.EngineMetrics(); open {
			all[r.Name()] = storeState{stopped: m.WriteStopped, errors: m.BackgroundErrors}
		}
		return true
	})
	return all
}

// followers returns the state of the other replicas of a partition that is led here. The log knows
// its entries' times only roughly. So the lag is also bounded by the time since the follower had
// the whole log of an earlier check.
func (n *Node) followers(p *health.Picture, r *health.Replica, g *multiraft.GroupState) (all []health.Follower) {
	for _, f := range g.Followers {
		one := health.Follower{Node: uint64(f.Node), Heard: f.Heard, DiskFull: f.Space == multiraft.SpaceNone}
		of := followerOf{r.Partition, one.Node}
		if caught := n.monitor.caught[of]; caught.IsZero() || f.Match >= n.monitor.ends[r.Partition] {
			n.monitor.caught[of] = p.Now
		}
		if f.Match < g.Last {
			tail := n.log.Group(g.Group).Tail(f.Match)
			one.Entries, one.Bytes = g.Last-f.Match, tail.Bytes
			one.Age = max(min(p.Now.Sub(n.monitor.caught[of]), p.Now.Sub(tail.Oldest)), 0)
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
