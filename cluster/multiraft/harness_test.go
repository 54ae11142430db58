package multiraft

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/etcd/raft/v3"
	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/multiraft/transport"
	"github.com/zankv/zankv/wal"
)

const (
	testGroup = 7
	testTick  = 10 * time.Millisecond
)

// base is the position before the first entry of every group's log. All replicas share it.
var base = wal.Base{Index: 1, Term: 1}

// machine is a state machine whose state is the list of its committed entries.
type machine struct {
	t     *testing.T
	host  *host
	dir   string
	stall atomic.Int64 // the value that Backlog returns

	// Entries count as applied a moment after they were handed over, and not during a pause.
	paused  atomic.Pointer[chan struct{}] // closed when the pause ends
	reached atomic.Uint64

	mu struct {
		sync.Mutex
		queue    []*Proposal
		assigned map[*Proposal]uint64
		dropped  []*Proposal
		applied  raftpb.SnapshotMetadata
		entries  map[uint64]string // normal entries with data, by index
		now      Leadership
		folders  int
		silent   bool // the replica was removed, so any further call is an error
		install  func(raftpb.SnapshotMetadata, string) error
	}
	installed atomic.Int64
}

func (m *machine) lock() func() {
	m.mu.Lock()
	if m.mu.silent {
		m.t.Errorf("node %d: a removed group's state machine was called", m.host.id)
	}
	return m.mu.Unlock
}

func (m *machine) TakeProposal() *Proposal {
	defer m.lock()()
	if len(m.mu.queue) == 0 {
		return nil
	}
	p := m.mu.queue[0]
	m.mu.queue = m.mu.queue[1:]
	return p
}

func (m *machine) Assigned(p *Proposal, index uint64) {
	defer m.lock()()
	m.mu.assigned[p] = index
}

func (m *machine) Dropped(p *Proposal) {
	defer m.lock()()
	m.mu.dropped = append(m.mu.dropped, p)
}

func (m *machine) Committed(c Committed) {
	defer m.lock()()
	for _, e := range c.Entries {
		if e.Index != m.mu.applied.Index+1 {
			m.t.Errorf("node %d: entry %d after %d", m.host.id, e.Index, m.mu.applied.Index)
		}
		m.mu.applied.Index, m.mu.applied.Term = e.Index, e.Term
		if conf, ok := c.ConfStates[e.Index]; ok {
			m.mu.applied.ConfState = raftpb.ConfState{}
			must(m.t, m.mu.applied.ConfState.Unmarshal(conf))
		} else if len(e.Data) > 0 {
			m.mu.entries[e.Index] = string(e.Data)
		}
	}
	go m.reach(m.mu.applied.Index)
}

// reach counts the entries up to index as applied.
func (m *machine) reach(index uint64) {
	if paused := m.paused.Load(); paused != nil {
		<-*paused
	}
	for old := m.reached.Load(); old < index && !m.reached.CompareAndSwap(old, index); old = m.reached.Load() {
	}
	if g := m.host.group.Load(); g != nil {
		g.Applied()
	}
}

// pause keeps further entries from counting as applied until resume is called.
func (m *machine) pause() (resume func()) {
	paused := make(chan struct{})
	m.paused.Store(&paused)
	resume = sync.OnceFunc(func() { close(paused) })
	m.t.Cleanup(resume)
	return resume
}

func (m *machine) Applied() uint64 { return m.reached.Load() }

func (m *machine) Backlog() int64 { return m.stall.Load() }

// LeadershipChanged checks invariant 3: when a replica becomes leader, no other one holds a lease
// of an earlier term.
func (m *machine) LeadershipChanged(l Leadership) {
	if l.Leading {
		for _, other := range m.host.c.hosts {
			if g := other.group.Load(); g != nil && other != m.host {
				if at := g.lease.current.Load(); at != nil && at.term < l.Term && g.lease.valid(at.term) {
					m.t.Errorf("node %d leads term %d, and node %d has a lease of term %d for %v more",
						m.host.id, l.Term, other.id, at.term, time.Until(g.lease.clock.timeOf(at.until)))
				}
			}
		}
	}
	defer m.lock()()
	m.mu.now = l
}

func (m *machine) Snapshot(from uint64) (raftpb.Snapshot, error) {
	defer m.lock()()
	if m.mu.applied.Index == 0 || m.mu.applied.Index < from {
		return raftpb.Snapshot{}, raft.ErrSnapshotTemporarilyUnavailable
	}
	return raftpb.Snapshot{Metadata: m.mu.applied}, nil
}

func (m *machine) OpenSnapshot(index, _ uint64) (string, func(), error) {
	defer m.lock()()
	dir := filepath.Join(m.dir, fmt.Sprint("out-", index))
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", nil, err
	}
	entries := maps.Clone(m.mu.entries)
	maps.DeleteFunc(entries, func(i uint64, _ string) bool { return i > index })
	data, err := json.Marshal(snapshot{Index: index, Entries: entries})
	if err != nil {
		return "", nil, err
	}
	return dir, func() {}, os.WriteFile(filepath.Join(dir, "snapshot"), data, 0o600)
}

// snapshot is the content of a snapshot's file.
type snapshot struct {
	Index   uint64
	Entries map[uint64]string
}

func (m *machine) IncomingDir() (string, error) {
	defer m.lock()()
	m.mu.folders++
	return filepath.Join(m.dir, fmt.Sprint("in-", m.mu.folders)), nil
}

func (m *machine) Install(meta raftpb.SnapshotMetadata, dir string) error {
	m.mu.Lock()
	install := m.mu.install
	m.mu.Unlock()
	if install != nil {
		if err := install(meta, dir); err != nil {
			return err
		}
	}
	data, err := os.ReadFile(filepath.Join(dir, "snapshot"))
	if err != nil {
		return err
	}
	var s snapshot
	if err := json.Unmarshal(data, &s); err != nil || s.Index != meta.Index {
		return fmt.Errorf("the files are of %d (%w), the message of %d", s.Index, err, meta.Index)
	}
	defer m.lock()()
	m.mu.applied, m.mu.entries = meta, s.Entries
	m.reached.Store(meta.Index)
	return os.RemoveAll(dir)
}

func (m *machine) Installed() { m.installed.Add(1) }

func (m *machine) leadership() Leadership {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.mu.now
}

func (m *machine) applied() uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.mu.applied.Index
}

func (m *machine) has(data string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, e := range m.mu.entries {
		if e == data {
			return true
		}
	}
	return false
}

// wasDropped returns the data of the dropped proposals.
func (m *machine) wasDropped() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	var all []string
	for _, p := range m.mu.dropped {
		all = append(all, string(p.Data))
	}
	return all
}

// host is one node with one replica.
type host struct {
	t        *testing.T
	c        *cluster
	id       transport.NodeID
	dir      string
	fs       *faultFS
	log      *wal.Log
	node     atomic.Pointer[Node]
	group    atomic.Pointer[Group]
	machine  *machine
	cancel   context.CancelFunc
	ended    chan struct{}
	campaign bool
	joins    bool  // not a first member of the group
	left     bool  // was removed from the group
	lost     bool  // start with LostHistory
	err      error // the result of Run
}

// cluster is a group of hosts and the network between them. The network loses messages but keeps
// their order.
type cluster struct {
	t          *testing.T
	options    func(*Options) // changes every node's options, or nil
	hosts      []*host
	generation atomic.Uint64 // a new generation for each commit
	net        struct {
		sync.Mutex
		cut  map[[2]transport.NodeID]bool
		seen func(from transport.NodeID, to transport.NodeID, m *raftpb.Message) // called for every message before it is sent
	}
}

func newCluster(t *testing.T, size int) *cluster {
	t.Helper()
	return newClusterWith(t, size, nil)
}

// newClusterWith is newCluster with other options than the harness's own.
func newClusterWith(t *testing.T, size int, options func(*Options)) *cluster {
	t.Helper()
	return newGrowingCluster(t, size, size, options)
}

// newGrowingCluster starts a group with the first hosts as its members. The other hosts may join it
// later.
func newGrowingCluster(t *testing.T, first, size int, options func(*Options)) *cluster {
	t.Helper()
	c := &cluster{t: t, options: options}
	c.net.cut = make(map[[2]transport.NodeID]bool)
	for i := range size {
		h := &host{t: t, c: c, id: transport.NodeID(i + 1), dir: t.TempDir(), joins: i >= first}
		h.machine = h.newMachine()
		c.hosts = append(c.hosts, h)
	}
	for _, h := range c.hosts[:first] {
		h.start()
	}
	t.Cleanup(func() {
		for _, h := range c.hosts {
			if h.cancel != nil {
				must(t, h.stop())
			}
		}
	})
	return c
}

// conf returns the first configuration, and the nodes of all replicas.
func (c *cluster) conf() (conf raftpb.ConfState, nodes map[uint64]transport.NodeID) {
	nodes = make(map[uint64]transport.NodeID)
	for _, h := range c.hosts {
		if !h.joins {
			conf.Voters = append(conf.Voters, uint64(h.id))
		}
		if !h.left {
			nodes[uint64(h.id)] = h.id
		}
	}
	return conf, nodes
}

func (h *host) newMachine() *machine {
	m := &machine{t: h.t, host: h, dir: h.dir}
	m.mu.entries = make(map[uint64]string)
	return m
}

// open creates and runs the node, without a group.
func (h *host) open() {
	h.t.Helper()
	h.fs = &faultFS{FS: wal.OS}
	logger := slog.New(slog.DiscardHandler)
	var err error
	h.log, err = wal.Open(wal.Options{Dir: filepath.Join(h.dir, "wal"), SegmentBytes: 1 << 20, Logger: logger, FS: h.fs})
	must(h.t, err)
	opts := Options{Log: h.log, Transport: h, Logger: logger, Tick: testTick, LostHistory: h.lost}
	if h.c.options != nil {
		h.c.options(&opts)
	}
	node := New(opts)
	ctx, cancel := context.WithCancel(context.Background())
	h.cancel, h.ended = cancel, make(chan struct{})
	h.node.Store(node)
	go func() {
		h.err = node.Run(ctx)
		close(h.ended)
	}()
}

// start opens the node and adds the group. After a restart the machine still has its state, which
// stands for the durable state.
func (h *host) start() {
	h.t.Helper()
	h.open()
	must(h.t, h.add())
}

func (h *host) add() error {
	_, nodes := h.c.conf()
	err := h.addAs(uint64(h.id), nodes, nil)
	if err == nil {
		h.group.Load().SetNodes(nodes)
	}
	return err
}

// addAs adds the group under a raft id. The replica hasn't heard from metadata yet.
func (h *host) addAs(replica uint64, nodes map[uint64]transport.NodeID, recovery *Recovery) error {
	conf, _ := h.c.conf()
	m := h.machine
	m.mu.Lock()
	m.mu.assigned = make(map[*Proposal]uint64)
	if m.mu.applied.Index == 0 && !h.joins {
		m.mu.applied = raftpb.SnapshotMetadata{Index: base.Index, Term: base.Term, ConfState: conf}
	}
	applied := m.mu.applied
	m.reached.Store(applied.Index)
	m.mu.Unlock()
	g, err := h.node.Load().Add(GroupConfig{
		ID: testGroup, Replica: replica, Nodes: nodes, Applied: applied.Index, AppliedTerm: applied.Term,
		ConfState: applied.ConfState, Machine: m, Campaign: h.campaign, Recovery: recovery,
	})
	h.group.Store(g)
	return err
}

// stop ends the node as SIGTERM does and returns the result of Run.
func (h *host) stop() error {
	h.cancel()
	<-h.ended
	h.cancel = nil
	h.group.Store(nil)
	_ = h.log.Close()
	return h.err
}

// Send implements Sender.
func (h *host) Send(to transport.NodeID, msgs []transport.Message) {
	c := h.c
	c.net.Lock()
	cut, seen := c.net.cut[[2]transport.NodeID{h.id, to}], c.net.seen
	c.net.Unlock()
	if seen != nil {
		for i := range msgs {
			seen(h.id, to, &msgs[i].Message)
		}
	}
	for i := range msgs {
		h.checkCommit(&msgs[i])
	}
	if node := c.hosts[to-1].node.Load(); node != nil && !cut {
		copied := slices.Clone(msgs)
		for i := range copied {
			copied[i].Entries = slices.Clone(copied[i].Entries)
		}
		node.Deliver(h.id, copied)
	}
}

// checkCommit checks invariant 9, and that entries which the leader has appended after a change of the
// configuration say that the change is committed. The loop calls it.
func (h *host) checkCommit(m *transport.Message) {
	g := h.node.Load().Group(m.Group)
	if g == nil || m.Group != testGroup || m.Type != raftpb.MsgApp && m.Type != raftpb.MsgHeartbeat {
		return
	}
	if applied := h.machine.Applied(); m.Commit > applied {
		h.t.Errorf("node %d announces %d, and has applied %d", h.id, m.Commit, applied)
	}
	if n := len(m.Entries); n > 0 && m.Entries[n-1].Index >= g.changes.need && m.Commit < g.members.index {
		h.t.Errorf("node %d sends entries with commit index %d, and its configuration is of %d", h.id, m.Commit, g.members.index)
	}
}

// SendSnapshot implements Sender.
func (h *host) SendSnapshot(_ context.Context, to transport.NodeID, header transport.SnapshotHeader, dir string) error {
	c := h.c
	c.net.Lock()
	cut := c.net.cut[[2]transport.NodeID{h.id, to}]
	c.net.Unlock()
	node := c.hosts[to-1].node.Load()
	if cut || node == nil {
		return errors.New("no way there")
	}
	target, err := node.IncomingDir(header.Group)
	if err != nil {
		return err
	}
	if err := os.CopyFS(target, os.DirFS(dir)); err != nil {
		return err
	}
	return node.DeliverSnapshot(header.Group, header.Message, target)
}

// confirmed waits until all hosts have confirmed each other's logs. Until then they don't vote.
func (c *cluster) confirmed() {
	c.t.Helper()
	testkit.Eventually(c.t, "the hosts have confirmed each other's logs", func() bool {
		all := true
		for _, h := range c.hosts {
			n := h.node.Load()
			must(c.t, n.wait(func() error {
				for _, other := range c.hosts {
					all = all && (other == h || n.others[other.id] != nil && n.others[other.id].confirmed)
				}
				return nil
			}))
		}
		return all
	})
}

func (c *cluster) cut(from, to *host, cut bool) {
	c.net.Lock()
	defer c.net.Unlock()
	c.net.cut[[2]transport.NodeID{from.id, to.id}] = cut
}

func (c *cluster) isolate(h *host, cut bool) {
	for _, other := range c.hosts {
		c.cut(h, other, cut)
		c.cut(other, h, cut)
	}
}

// see shows every message sent from this point on to f.
func (c *cluster) see(f func(from, to transport.NodeID, m *raftpb.Message)) {
	c.net.Lock()
	defer c.net.Unlock()
	c.net.seen = f
}

// leader waits until a host leads the latest term and has applied an entry of that term. It returns
// that host, once all messages have arrived and were processed.
func (c *cluster) leader(except ...*host) *host {
	c.t.Helper()
	var found *host
	testkit.Eventually(c.t, "a leader", func() bool {
		synctest.Wait()
		found = nil
		term := uint64(0)
		for _, h := range c.hosts {
			l := h.machine.leadership()
			if h.group.Load() == nil || !l.Leading || slices.Contains(except, h) || l.Term < term {
				continue
			}
			h.machine.mu.Lock()
			ready := h.machine.mu.applied.Term == l.Term
			h.machine.mu.Unlock()
			if ready {
				found, term = h, l.Term
			}
		}
		return found != nil
	})
	return found
}

// offer queues proposals for the loop.
func (h *host) offer(term, generation uint64, data ...string) {
	var all []*Proposal
	for _, d := range data {
		all = append(all, &Proposal{Data: []byte(d), Term: term, Generation: generation})
	}
	h.machine.mu.Lock()
	h.machine.mu.queue = append(h.machine.mu.queue, all...)
	h.machine.mu.Unlock()
	h.group.Load().Wake()
}

// commit proposes data and waits until the leader has applied it. If another leader takes over before
// that and doesn't have the data, then it is lost, and commit proposes it there.
func (c *cluster) commit(data string) {
	c.t.Helper()
	for again := false; ; again = true {
		h := c.leader()
		if again && h.machine.has(data) {
			return
		}
		now := h.machine.leadership()
		h.offer(now.Term, 1000+c.generation.Add(1), data)
		testkit.Eventually(c.t, data+" is committed", func() bool {
			synctest.Wait()
			return h.machine.has(data) || h.machine.leadership() != now
		})
		if h.machine.has(data) {
			return
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// during calls check once per tick, for the given number of ticks.
func during(ticks int, check func()) {
	for range ticks {
		time.Sleep(testTick)
		check()
	}
}

// faultFS is the operating system's file system with syncs that can fail or block. They don't reach the
// disk: the files only have to outlast a Node, not the machine.
type faultFS struct {
	wal.FS
	readTakes atomic.Int64 // a time.Duration
	mu        struct {
		sync.Mutex
		fail    error
		lose    bool          // writes have no effect
		entered chan struct{} // receives when a sync blocks
		gate    chan struct{} // blocks syncs until it is closed
		takes   time.Duration // how long a sync takes
	}
}

type faultFile struct {
	wal.File
	fs *faultFS
}

func (f *faultFS) Open(name string) (wal.File, error)   { return f.wrap(f.FS.Open(name)) }
func (f *faultFS) Create(name string) (wal.File, error) { return f.wrap(f.FS.Create(name)) }
func (f *faultFS) wrap(file wal.File, err error) (wal.File, error) {
	if err != nil {
		return nil, err
	}
	return &faultFile{File: file, fs: f}, nil
}

func (f *faultFile) ReadAt(p []byte, off int64) (int, error) {
	time.Sleep(time.Duration(f.fs.readTakes.Load()))
	return f.File.ReadAt(p, off)
}

func (f *faultFile) WriteAt(p []byte, off int64) (int, error) {
	f.fs.mu.Lock()
	lose := f.fs.mu.lose
	f.fs.mu.Unlock()
	if lose {
		return len(p), nil
	}
	return f.File.WriteAt(p, off)
}

func (f *faultFile) Sync() error {
	f.fs.mu.Lock()
	fail, entered, gate, takes := f.fs.mu.fail, f.fs.mu.entered, f.fs.mu.gate, f.fs.mu.takes
	f.fs.mu.Unlock()
	time.Sleep(takes)
	if fail == nil && gate != nil {
		select {
		case entered <- struct{}{}:
		default:
		}
		<-gate
		f.fs.mu.Lock()
		fail = f.fs.mu.fail
		f.fs.mu.Unlock()
	}
	return fail
}

func (*faultFS) SyncDir(string) error { return nil }

// failSyncs makes every later sync fail.
func (f *faultFS) failSyncs(err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mu.fail = err
}

// slow makes every later sync take a while.
func (f *faultFS) slow(takes time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mu.takes = takes
}

// loseWrites makes the disk lose everything that is written from here on, as in a power failure
// before the next sync.
func (f *faultFS) loseWrites() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mu.lose = true
}

// holdSyncs blocks all syncs until open is called. entered receives when the first one blocks.
func (f *faultFS) holdSyncs() (entered <-chan struct{}, open func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mu.entered, f.mu.gate = make(chan struct{}, 1), make(chan struct{})
	gate := f.mu.gate
	return f.mu.entered, sync.OnceFunc(func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.mu.gate = nil
		close(gate)
	})
}
