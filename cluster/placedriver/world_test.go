package placedriver

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/memnet"
	"github.com/zankv/zankv/cdc/base/wait"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/meta/memmeta"
	"github.com/zankv/zankv/cluster/meta/metatest"
	"github.com/zankv/zankv/cluster/monitoring/health"
	"github.com/zankv/zankv/cluster/nodeapi"
)

// world is a model of data nodes and their raft groups behind the data nodes' HTTP API. It checks
// that no request endangers a group. Nodes open and delete replicas as metadata says.
type world struct {
	t       *testing.T
	store   meta.Store
	depose  func() // ends the leading driver's office behind its back
	drivers []*Driver
	network *memnet.Network
	client  *http.Client // the operator's
	// delay returns how long a request to a node, or its answer, is on its way. nil means no time.
	delay func() time.Duration

	mu       sync.Mutex
	session  map[meta.NodeID]meta.Session
	groups   map[meta.PartitionID]*raftGroup
	silent   map[meta.NodeID]bool
	findings map[meta.NodeID][]health.Finding
	told     map[meta.NodeID][]health.Finding // by the driver
	older    meta.NodeID                      // runs the last release
	unfit    meta.NodeID                      // refuses to lead
	beatsAt  time.Time                        // no follower answers a heartbeat before
	slow     bool                             // new replicas don't catch up
	least    int                              // voters that every removal must leave
	changes  int                              // changes of groups so far
	looks    int                              // questions for groups so far
	// cut is the number of the change at which the leading driver is deposed: before it takes effect
	// if it is odd, else after.
	cut int
}

// raftGroup is a partition's group. A replica's match grows whenever somebody looks.
type raftGroup struct {
	id                 uint64
	term, conf, leader uint64
	voters, learners   []uint64
	node               map[uint64]meta.NodeID // of all replicas that ever were members
	match              map[uint64]uint64
}

const committed = 5000

// newWorld creates nodes 1 to n and a namespace with its replicas on the first nodes.
func newWorld(t *testing.T, store meta.Store, depose func(), nodes, partitions, replicas int) *world {
	w := &world{t: t, store: store, depose: depose, session: map[meta.NodeID]meta.Session{}, groups: map[meta.PartitionID]*raftGroup{}, silent: map[meta.NodeID]bool{}}
	w.network, w.told = memnet.New(), map[meta.NodeID][]health.Finding{}
	operator := w.network.Host()
	w.client = &http.Client{Transport: &http.Transport{ // without the header that direct.HTTP adds
		DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) { return operator.Dial(ctx, addr) },
	}}
	for id := meta.NodeID(1); id <= meta.NodeID(nodes); id++ {
		w.addNode(id, id)
	}
	ns, placements := metatest.Namespace("default", partitions, replicas)
	if _, err := store.CreateNamespace(t.Context(), ns, placements); err != nil {
		t.Fatal(err)
	}
	metatest.Until(t, store, "the namespace", func(v *meta.View) bool { return v.Namespaces["default"] != nil })
	for _, p := range placements {
		g := &raftGroup{term: 2, conf: 1, leader: 1, node: map[uint64]meta.NodeID{}, match: map[uint64]uint64{}}
		for id, r := range p.RaftIDs {
			g.voters, g.node[r], g.match[r] = append(g.voters, r), id, committed
		}
		g.id = store.View().Namespaces["default"].GroupID(p.Partition.Number)
		w.groups[p.Partition] = g
	}
	return w
}

// addNode registers a node with the raft address that metatest gives to the node as.
func (w *world) addNode(id, as meta.NodeID) { w.addNodeOf("", id, as) }

// addNodeOf is addNode for a node with a learner role.
func (w *world) addNodeOf(role string, id, as meta.NodeID) {
	w.t.Helper()
	l, port := w.listen(w.network.Host())
	s := &http.Server{Handler: http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		w.travel()
		w.serve(id, rw, r)
		w.travel()
	})}
	go s.Serve(l)
	w.t.Cleanup(func() { _ = s.Close() })
	n := metatest.Node(as)
	n.ID, n.Role = id, role
	n.BroadcastAddr, n.HTTPPort = "127.0.0.1", port
	session, err := w.store.RegisterNode(w.t.Context(), n)
	if err != nil {
		w.t.Fatal(err)
	}
	w.session[id] = session
}

func (w *world) listen(host *memnet.Host) (l net.Listener, port int) {
	w.t.Helper()
	l, err := host.Listen("127.0.0.1:0")
	if err != nil {
		w.t.Fatal(err)
	}
	return l, l.Addr().(*net.TCPAddr).Port
}

// travel lets a request or an answer take its time.
func (w *world) travel() {
	if w.delay != nil {
		_ = wait.For(w.t.Context(), w.delay()) // the clock stops when the test has ended
	}
}

// kill ends a node for good.
func (w *world) kill(id meta.NodeID) {
	w.t.Helper()
	w.silence(id)
	if err := w.session[id].Close(w.t.Context()); err != nil {
		w.t.Fatal(err)
	}
}

// drive runs a placement driver until the test ends, and returns its API's address.
func (w *world) drive(drivers meta.Drivers, watcher meta.Watcher, change func(*Options)) (address string, stop func()) {
	w.t.Helper()
	host := w.network.Host()
	l, port := w.listen(host)
	self := meta.Driver{ID: l.Addr().String(), BroadcastAddr: "127.0.0.1", HTTPPort: port, Version: "test"}
	o := Options{
		ClusterID: "test", Self: self, Meta: watcher, Drivers: drivers, Listener: l, Logger: slog.New(slog.NewTextHandler(io.Discard, nil)),
		Window: Window{0, 23}, Interval: 20 * time.Millisecond, Dial: host.Dial,
	}
	if change != nil {
		change(&o)
	}
	d := New(o)
	w.drivers = append(w.drivers, d)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- d.Run(ctx) }()
	stop = sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil {
			w.t.Errorf("driver: %v", err)
		}
	})
	w.t.Cleanup(stop)
	return self.ID, stop
}

func (w *world) serve(id meta.NodeID, rw http.ResponseWriter, r *http.Request) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.silent[id] {
		panic(http.ErrAbortHandler)
	}
	switch {
	case r.URL.Path == "/node/allready":
	case strings.HasPrefix(r.URL.Path, "/health"):
		w.serveHealth(id, rw, r)
	case r.URL.Path == "/stats":
		w.stats(id, rw)
	case r.URL.Path == "/raft/stats":
		w.looks++
		_ = json.NewEncoder(rw).Encode(w.raftStats(id, r.FormValue("leader_only") != "false"))
	default:
		w.changeGroup(id, rw, r)
	}
}

func (w *world) stats(id meta.NodeID, rw io.Writer) {
	var parts []string
	for p, g := range w.groups {
		for r, node := range g.node {
			if node == id {
				parts = append(parts, fmt.Sprintf(`{"name":%q,"disk_bytes_usage":%d}`, p, g.match[r]))
			}
		}
	}
	fmt.Fprintf(rw, `{"disk":{"size":1000000000,"free":900000000},"stats":{"ns_stats":[%s]}}`, strings.Join(parts, ","))
}

// raftStats lists the replicas that metadata gives to the node, as the node itself would.
func (w *world) raftStats(id meta.NodeID, leadersOnly bool) []any {
	all := []any{}
	for p, g := range w.groups {
		placed := w.store.View().Partition(p)
		if placed == nil { // purged
			continue
		}
		replica, leads := placed.Placement.RaftIDs[id], g.node[g.leader] == id
		if replica == 0 || leadersOnly && !leads {
			continue
		}
		stat := map[string]any{"id": replica, "term": g.term, "commit": committed}
		stat["lead"], stat["applied"] = g.leader, g.match[replica]
		if leads {
			stat["id"], stat["progress"] = g.leader, w.progress(g)
		}
		all = append(all, map[string]any{
			"partition": p.String(), "group_id": g.id, "raft_stat": stat,
			"conf": map[string]any{"index": g.conf, "voters": g.voters, "learners": g.learners},
		})
	}
	return all
}

func (w *world) progress(g *raftGroup) map[uint64]any {
	all := map[uint64]any{}
	for _, r := range slices.Concat(g.voters, g.learners) {
		if g.match[r] < committed && !w.slow && !w.silent[g.node[r]] {
			g.match[r] += 2000
		}
		all[r] = nodeapi.Follower{
			Match: g.match[r], State: "StateReplicate", Unfit: g.node[r] == w.unfit,
			Active: !w.silent[g.node[r]] && (r == g.leader || !time.Now().Before(w.beatsAt)),
		}
	}
	return all
}

// changeGroup counts a change, and deposes the driver at the one to cut.
func (w *world) changeGroup(id meta.NodeID, rw http.ResponseWriter, r *http.Request) {
	w.changes++
	if w.changes == w.cut && w.cut%2 == 1 {
		w.depose()
		panic(http.ErrAbortHandler)
	}
	status, message := w.apply(id, r)
	if w.changes == w.cut {
		w.depose()
		panic(http.ErrAbortHandler)
	}
	rw.WriteHeader(status)
	fmt.Fprintf(rw, `{"message":%q}`, message)
}

func (w *world) apply(id meta.NodeID, r *http.Request) (int, string) {
	if partition, ok := strings.CutPrefix(r.URL.Path, "/cluster/leader/transfer/"); ok {
		return w.transfer(id, partition, r.URL.Query())
	}
	var m nodeapi.MemberChange
	if err := json.NewDecoder(r.Body).Decode(&m); err != nil {
		return http.StatusBadRequest, err.Error()
	}
	p, err := meta.ParsePartitionID(m.Partition)
	g := w.groups[p]
	switch {
	case err != nil || g == nil || m.Group != w.store.View().Namespaces[p.Namespace].GroupID(p.Number):
		w.t.Errorf("change of group %s, %d", m.Partition, m.Group)
		return http.StatusBadRequest, "unknown group"
	case g.node[g.leader] != id:
		return http.StatusMisdirectedRequest, "not the leader"
	case m.Term != g.term || m.ConfIndex != g.conf:
		return http.StatusConflict, "another configuration holds"
	}
	g.conf += 10
	switch r.URL.Path {
	case addLearner:
		if g.node[m.Replica] != 0 {
			w.t.Errorf("%s: raft id %d joins a second time", p, m.Replica)
		}
		g.learners, g.node[m.Replica] = append(g.learners, m.Replica), m.Node
	case addVoter:
		if !slices.Contains(g.learners, m.Replica) || g.match[m.Replica]+closeBehind < committed {
			w.t.Errorf("%s: replica %d gets a vote, and has %d of %d entries", p, m.Replica, g.match[m.Replica], committed)
		}
		g.learners = without(g.learners, m.Replica)
		g.voters = append(g.voters, m.Replica)
	case removeNode:
		g.learners, g.voters = without(g.learners, m.Replica), without(g.voters, m.Replica)
		w.checkQuorum(p, g)
	default:
		w.t.Errorf("request for %s", r.URL.Path)
	}
	return http.StatusOK, ""
}

func without(ids []uint64, id uint64) []uint64 {
	return slices.DeleteFunc(slices.Clone(ids), func(other uint64) bool { return other == id })
}

// checkQuorum reports an error if a removal left too few replicas that are up to date.
func (w *world) checkQuorum(p meta.PartitionID, g *raftGroup) {
	sound := 0
	for _, r := range g.voters {
		if g.match[r]+closeBehind >= committed && !w.silent[g.node[r]] {
			sound++
		}
	}
	if sound <= len(g.voters)/2 || len(g.voters) < w.least || !slices.Contains(g.voters, g.leader) {
		w.t.Errorf("%s: a removal left %d sound replicas of %d, led by %d", p, sound, len(g.voters), g.leader)
	}
}

func (w *world) transfer(id meta.NodeID, partition string, query url.Values) (int, string) {
	p, _ := meta.ParsePartitionID(partition)
	g := w.groups[p]
	to, _ := strconv.ParseUint(query.Get("to"), 10, 64)
	for _, r := range g.voters {
		if g.node[r] == meta.NodeID(to) && g.node[g.leader] == id && g.match[r]+closeBehind >= committed {
			g.leader = r
			g.term++
			return http.StatusOK, ""
		}
	}
	return http.StatusConflict, "that replica can't lead"
}

// settled reports whether metadata and groups agree that each partition has its replicas on these
// nodes, with nothing left to tidy up.
func (w *world) settled(v *meta.View, nodes ...meta.NodeID) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for id, g := range w.groups {
		p := v.Partition(id).Placement
		for node := range p.Removings {
			if v.Nodes[node].Live {
				return false
			}
		}
		if len(p.Learners)+len(g.learners) > 0 || len(g.voters) != len(p.Nodes) || len(p.RaftIDs) != len(p.Nodes) {
			return false
		}
		for _, r := range g.voters {
			if p.RaftIDs[g.node[r]] != r {
				return false
			}
		}
		if !slices.Equal(slices.Sorted(slices.Values(p.Nodes)), nodes) {
			return false
		}
	}
	return true
}

// await waits until the cluster is settled on these nodes.
func (w *world) await(nodes ...meta.NodeID) {
	w.t.Helper()
	testkit.Await(w.t, fmt.Sprint("replicas on nodes ", nodes), func() error {
		if view := w.store.View(); !w.settled(view, nodes...) {
			return errors.New(w.describe(view))
		}
		return nil
	})
}

// describe returns the state of metadata, groups and drivers.
func (w *world) describe(v *meta.View) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	var b strings.Builder
	for id, g := range w.groups {
		fmt.Fprintf(&b, "\n%s: %+v, group %+v", id, v.Partition(id).Placement, *g)
	}
	for _, d := range w.drivers {
		fmt.Fprintf(&b, "\ndriver %s leads: %t", d.opts.Self.ID, d.leading.Load() != nil)
	}
	return b.String()
}

// call sends a request to a driver and decodes the answer.
func (w *world) call(method, address, path string, answer any) int {
	t := w.t
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, "http://"+address+path, nil)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := w.client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	if answer != nil {
		if err := json.Unmarshal(body, answer); err != nil {
			t.Fatalf("%s %s: %v: %s", method, path, err, body)
		}
	}
	return resp.StatusCode
}

// command sends a change to the driver that leads, as soon as one does.
func (w *world) command(method, path string, addresses ...string) {
	w.t.Helper()
	testkit.Eventually(w.t, "a driver that takes "+path, func() bool {
		for _, address := range addresses {
			var answer map[string]any
			status := w.call(method, address, path, &answer)
			if status == http.StatusOK {
				return true
			}
			starting := status == http.StatusServiceUnavailable && strings.Contains(fmt.Sprint(answer["message"]), "isn't known yet")
			if !starting && (status != http.StatusBadRequest || answer["message"] != NotLeader) {
				w.t.Fatalf("%s: %d: %v", path, status, answer)
			}
		}
		return false
	})
}

func newMemWorld(t *testing.T, nodes, partitions, replicas int) (*world, *memmeta.Store) {
	s := memmeta.New()
	return newWorld(t, s, s.Drivers().Depose, nodes, partitions, replicas), s
}
