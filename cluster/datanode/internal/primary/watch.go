package primary

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cdc/base/wakeup"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/partition/primacy"
	"github.com/zankv/zankv/cluster/resp"
	"github.com/zankv/zankv/cluster/resp/sentinel"
)

const (
	// calmPause lies between two requests while a master is known, and hurriedPause while none is.
	calmPause    = 250 * time.Millisecond
	hurriedPause = 100 * time.Millisecond
	// askFor is how long a node that starts waits for a peer's answer.
	askFor = 5 * time.Second
	// dismissAfter is how long the clients of a closed cluster stay if no master is known. By then no node's
	// Sentinel names this cluster.
	dismissAfter = time.Second
)

// watch follows the primary of one namespace.
type watch struct {
	o         *Options
	namespace string
	role      *knownRole
	nodes     *probes          // of the own cluster
	peers     *probes          // of the other clusters
	sentinel  *sentinel.Server // nil without a port
	recheck   *recheck
	// fences and closes wake the goroutines that close the partitions and disconnect the clients.
	fences, closes chan struct{}
	// asked is closed when a peer has answered, or need not.
	asked   chan struct{}
	verdict atomic.Pointer[verdict]
	stopped atomic.Bool // the node stops, so no doubt will end

	mu struct {
		sync.Mutex
		began time.Time
		// heard is the highest rank of another sole primary, and yielded the one for which all
		// partitions were closed.
		heard, yielded primacy.Rank
		last           string    // the last master that was known
		lastIsPeer     bool      // it is in another cluster
		stranded       bool      // the node is cut off, and knows no master
		served         bool      // the node has taken writes since it last saw the cluster closed
		closing        time.Time // when the cluster closed; zero once its clients are disconnected
	}
}

// verdict is the immutable result of a decision.
type verdict struct {
	nodeapi.Primary
	standby resp.Standby
	others  []string // Sentinel ports
	silent  string   // see sentinel.View
	alone   bool     // the namespace has no peers
}

func newWatch(o *Options, namespace string, role *knownRole, server *sentinel.Server) *watch {
	w := &watch{
		o: o, namespace: namespace, role: role, sentinel: server,
		fences: make(chan struct{}, 1), closes: make(chan struct{}, 1), asked: make(chan struct{}),
	}
	w.nodes = newProbes(o.Nodes, o.ClusterID, namespace, w.pause, w.decide)
	w.peers = newProbes(o.Peers, o.ClusterID, namespace, w.pause, w.decide)
	w.recheck = newRecheck(o.Now, w.askPeers, w.wakeReplicas)
	if !isClosed(o.started) { // the node was down, and asked needs only the first answer
		w.recheck.stalled.Store(w.recheck.raise())
	}
	w.verdict.Store(&verdict{Primary: nodeapi.Primary{Cluster: o.ClusterID}})
	w.mu.began = time.Now()
	return w
}

func (w *watch) pause() time.Duration {
	if w.verdict.Load().Master == "" {
		return hurriedPause
	}
	return calmPause
}

// run watches until ctx ends.
func (w *watch) run(ctx context.Context) {
	var group sync.WaitGroup
	defer w.nodes.running.Wait()
	defer w.peers.running.Wait()
	defer group.Wait()
	group.Go(func() { onEach(ctx, w.fences, func() { w.yield(ctx) }) })
	group.Go(func() { onEach(ctx, w.closes, func() { w.o.Front.Dismiss(w.namespace) }) })
	group.Go(func() { w.recheck.run(ctx) })
	for {
		var nodes []string
		for _, c := range candidates(w.o.Meta.View(), w.namespace, w.masters()) {
			if c.id != w.o.ID {
				nodes = append(nodes, c.http)
			}
		}
		w.nodes.set(ctx, nodes)
		if ns := w.o.Table.Lookup(w.namespace); ns != nil {
			w.peers.set(ctx, ns.Meta.Peers())
		}
		w.refresh(ctx)
		if wait.For(ctx, w.pause()) != nil {
			return
		}
	}
}

func onEach(ctx context.Context, signal <-chan struct{}, do func()) {
	for {
		select {
		case <-signal:
			do()
		case <-ctx.Done():
			return
		}
	}
}

// refresh asks for the role, and returns the new verdict.
func (w *watch) refresh(ctx context.Context) *verdict {
	if ns := w.o.Table.Lookup(w.namespace); ns != nil {
		w.role.refresh(ctx, ns.Meta.Partitions)
	}
	w.decide()
	return w.verdict.Load()
}

// decide makes a verdict of the latest answers, and tells those whom a change concerns.
func (w *watch) decide() {
	w.mu.Lock()
	defer w.mu.Unlock()
	view, was := w.o.Meta.View(), w.verdict.Load()
	ns := view.Namespaces[w.namespace]
	if ns == nil || len(ns.Partitions) == 0 {
		return
	}
	peers := w.peerAnswers()
	role, inContact := w.role.get()
	v := &verdict{Primary: answerOf(w.o, view, &ns.Namespace, role, inContact), others: w.others(view, peers)}
	v.alone, v.Hears = ns.SentinelPeers == "", clustersOf(peers)
	w.mu.heard = latestSole(w.mu.heard, peers...)
	replaced := w.mu.heard.Above(primacy.Rank{Generation: role.Generation, Cluster: w.o.ClusterID})
	v.standby = resp.Standby{Closed: role.SyncerWriteOnly, Fenced: replaced && w.mu.heard != w.mu.yielded}
	if v.standby.Fenced {
		wakeup.Send(w.fences)
	}
	asked := w.noteAsked(len(peers) > 0 || v.alone)
	v.InContact = v.InContact && asked
	v.Writable = v.Writable && asked && !v.standby.Fenced
	own := v.Primary
	own.Master = was.Master
	here, complete := w.candidates(view, &own)
	othersOpen := slices.ContainsFunc(here, func(c candidate) bool { return c.answer != nil && c.answer.Writable })
	switch {
	case !v.Writable && (v.InContact || v.standby.Fenced || !othersOpen):
		v.Master = choosePeer(peers)
		v.standby.Primary = v.Master
	case complete: // otherwise another node may have chosen already
		leader := w.o.Table.LeaderOf(w.namespace, 0, &ns.Partitions[0])
		v.Master = chooseHere(here, w.mu.last, leader, !ns.Forward)
	case was.standby.Primary == "":
		v.Master = was.Master
	}
	if v.Master == "" && v.InContact && w.mu.lastIsPeer && len(peers) == 0 {
		v.silent = w.mu.last
	}
	w.verdict.Store(v)
	if v.standby.Fenced && !was.standby.Fenced {
		w.wakeReplicas()
	}
	w.announceLocked(v)
	if !v.alone {
		w.maybeDismissLocked(v)
	}
}

// peerAnswers returns the answers of other clusters, in the order of their addresses.
func (w *watch) peerAnswers() (all []*nodeapi.Primary) {
	answers := w.peers.all()
	for _, address := range slices.Sorted(maps.Keys(answers)) {
		if a := answers[address]; a != nil && a.Cluster != w.o.ClusterID {
			all = append(all, a)
		}
	}
	return all
}

// clustersOf returns nodeapi.Primary.Hears.
func clustersOf(answers []*nodeapi.Primary) string {
	var ids []string
	for _, a := range answers {
		ids = append(ids, a.Cluster)
	}
	slices.Sort(ids)
	return strings.Join(slices.Compact(ids), " ")
}

// candidates returns the candidates with their answers. complete says that each was asked at least once.
func (w *watch) candidates(view *meta.View, own *nodeapi.Primary) (all []candidate, complete bool) {
	answers := w.nodes.all()
	all, complete = candidates(view, w.namespace, w.masters()), true
	for i := range all {
		c, asked := &all[i], true
		if c.answer = own; c.id != w.o.ID {
			c.answer, asked = answers[c.http]
		}
		complete = complete && asked
	}
	return all, complete
}

// masters returns the addresses that this node and the candidates name.
func (w *watch) masters() []string {
	all := []string{w.verdict.Load().Master}
	for _, a := range w.nodes.all() {
		if a != nil {
			all = append(all, a.Master)
		}
	}
	return all
}

// others returns the Sentinel ports of the other nodes that run.
func (w *watch) others(view *meta.View, peers []*nodeapi.Primary) (all []string) {
	// A dead node stays registered until its lease ends, and for as long as etcd is away.
	down := w.o.Front.Contact().Unreachable()
	for id, node := range view.Nodes {
		if id != w.o.ID && node.Live && !down[uint64(id)] {
			all = append(all, portOf(node, node.SentinelPorts[w.namespace]))
		}
	}
	for _, a := range peers {
		all = append(all, a.Sentinel)
	}
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(address string) bool { return address == "" })
}

// noteAsked closes asked if the peers have answered or had their time, and reports whether it is closed. A
// watch that begins in a running node waits for nobody.
func (w *watch) noteAsked(answered bool) bool {
	if !isClosed(w.asked) && (answered || time.Since(w.mu.began) >= askFor || isClosed(w.o.started)) {
		close(w.asked)
	}
	return isClosed(w.asked)
}

func isClosed(signal <-chan struct{}) bool {
	select {
	case <-signal:
		return true
	default:
		return false
	}
}

// announceLocked tells the log and Sentinel's subscribers about a change of the master.
func (w *watch) announceLocked(v *verdict) {
	if v.Master != "" && v.Master != w.mu.last {
		w.o.Logger.Info("clients are sent to a master", "namespace", w.namespace, "address", v.Master)
		w.mu.last, w.mu.lastIsPeer = v.Master, v.standby.Primary != ""
	}
	if w.sentinel == nil {
		return
	}
	w.sentinel.Observe(v.Master)
	// Another Sentinel may know the master. Clients that return stay, because this one may hear of a failover.
	stranded := v.Master == "" && !v.InContact && w.o.Front.Contact().Lacks(w.namespace) != ""
	if stranded && !w.mu.stranded {
		w.sentinel.Dismiss()
	}
	w.mu.stranded = stranded
}

// maybeDismissLocked disconnects the clients of a cluster that has closed, when it is time.
func (w *watch) maybeDismissLocked(v *verdict) {
	switch {
	case !v.standby.Closed && !v.standby.Fenced:
		w.mu.closing = time.Time{}
		w.mu.served = w.mu.served || v.Writable
	case w.mu.served:
		w.mu.closing, w.mu.served = time.Now(), false
	}
	if !w.mu.closing.IsZero() && (v.Master != "" || time.Since(w.mu.closing) >= dismissAfter) {
		w.mu.closing = time.Time{}
		wakeup.Send(w.closes)
	}
}

// yield closes the partitions. After a failure the next decision asks for that again.
func (w *watch) yield(ctx context.Context) {
	w.mu.Lock()
	heard, done := w.mu.heard, w.mu.heard == w.mu.yielded
	w.mu.Unlock()
	if done {
		return
	}
	role, _ := w.role.get()
	if err := w.o.Roles.Yield(ctx, w.namespace, heard); err != nil {
		return
	}
	if !role.SyncerWriteOnly {
		w.o.Logger.Warn("another cluster is the primary, so the namespace is closed to clients here",
			"namespace", w.namespace, "cluster", heard.Cluster, "generation", heard.Generation)
	}
	if ns := w.o.Table.Lookup(w.namespace); ns != nil { // the fence must not end before the role shows the closing
		w.role.refresh(ctx, ns.Meta.Partitions)
	}
	w.mu.Lock()
	w.mu.yielded = heard
	w.mu.Unlock()
}
