package partition

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cdc/base/testkit/memnet"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/engine/mem"
	"github.com/zankv/zankv/cluster/multiraft"
	"github.com/zankv/zankv/cluster/multiraft/transport"
	"github.com/zankv/zankv/cluster/store"
	"github.com/zankv/zankv/wal"
)

const testGroup = 10000

// latency is the time that a message takes from one member to another. Without it a write would take
// no virtual time, and no fault would ever meet one in flight.
const latency = time.Millisecond

func TestMain(m *testing.M) {
	debug.SetGCPercent(200) // the engines copy a path of their tree for each row that they write
	os.Exit(m.Run())
}

// inBubble runs a test on a virtual clock, in parallel with others. The clock stands still while the
// test computes or uses a cluster of one member. So a loop that runs until another goroutine stops it
// must pause.
func inBubble(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	t.Parallel()
	testkit.Bubble(t, test)
}

// disks has the *mem.Disk of each *testing.T that has one.
var disks sync.Map

// onDisk gives the clusters that a test makes from here on a slow disk, and no cache of rows.
func onDisk(t *testing.T, disk *mem.Disk) {
	disks.Store(t, disk)
	t.Cleanup(func() { disks.Delete(t) })
}

// alsoWithMisses is inBubble, and runs the test once more while reads miss at random.
func alsoWithMisses(t *testing.T, test func(t *testing.T)) {
	t.Parallel()
	t.Run("cached", func(t *testing.T) { inBubble(t, test) })
	t.Run("misses", func(t *testing.T) {
		inBubble(t, func(t *testing.T) {
			onDisk(t, &mem.Disk{Load: latency / 2, Chance: 0.2, Seed: testkit.Seed(t)})
			test(t)
		})
	})
}

// pause lets ms milliseconds of virtual time pass.
func pause(ms int) { time.Sleep(time.Duration(ms) * time.Millisecond) }

// fresh returns a time in ns that is later than the versions of all writes so far.
func fresh() int64 {
	pause(1)
	return time.Now().UnixNano()
}

// noSyncFS spares the log its syncs. A member's crash loses none of the log's writes anyway.
type noSyncFS struct{ wal.FS }

type noSyncFile struct{ wal.File }

func (fs noSyncFS) Open(name string) (wal.File, error)   { return noSync(fs.FS.Open(name)) }
func (fs noSyncFS) Create(name string) (wal.File, error) { return noSync(fs.FS.Create(name)) }
func (noSyncFS) SyncDir(string) error                    { return nil }
func (noSyncFile) Sync() error                           { return nil }

func noSync(f wal.File, err error) (wal.File, error) {
	if err != nil {
		return nil, err
	}
	return noSyncFile{f}, nil
}

// member is one node of a test's cluster. It runs the real log, transport and raft loop, with one
// replica.
type member struct {
	t       *testing.T
	c       *cluster
	id      transport.NodeID
	dir     string
	raft    uint64 // its raft id
	joins   bool   // not a first member of the group
	log     *wal.Log
	net     *transport.Transport
	node    *multiraft.Node
	replica *Replica
	// the same as replica, for goroutines that use it during restarts
	live    atomic.Pointer[Replica]
	stop    context.CancelFunc
	running sync.WaitGroup
	engine  atomic.Pointer[mem.Engine] // of the store
	space   atomic.Uint32              // the multiraft.Space of the node's disk
}

// cluster is a group of replicas on a network in memory. Their engines are in memory, too, and lose
// unflushed writes in a crash.
type cluster struct {
	t       *testing.T
	network *memnet.Network
	members []*member
	tune    func(*Options)
	disk    *mem.Disk // see onDisk
	// cuts holds the pairs [2]transport.NodeID{from, to} whose messages are lost.
	cuts sync.Map
	lose atomic.Pointer[func(*raftpb.Message) bool] // if set, returns true for each message to lose
}

// isolate cuts a member off from all others, or reconnects it.
func (c *cluster) isolate(m *member, cut bool) {
	for _, other := range c.members {
		if other != m {
			c.cut(m, other, cut)
			c.cut(other, m, cut)
		}
	}
}

func (c *cluster) cut(from, to *member, cut bool) {
	pair := [2]transport.NodeID{from.id, to.id}
	if cut {
		c.cuts.Store(pair, true)
	} else {
		c.cuts.Delete(pair)
	}
}

func (c *cluster) isCut(from, to transport.NodeID) bool {
	_, cut := c.cuts.Load([2]transport.NodeID{from, to})
	return cut
}

func newCluster(t *testing.T, size int, tune func(*Options)) *cluster {
	t.Helper()
	return newGrowingCluster(t, size, size, tune)
}

// newGrowingCluster starts a group of the first members. The others may join it later.
func newGrowingCluster(t *testing.T, first, size int, tune func(*Options)) *cluster {
	t.Helper()
	c := &cluster{t: t, network: memnet.New(), tune: tune}
	if disk, ok := disks.Load(t); ok {
		c.disk = disk.(*mem.Disk)
	}
	for i := range size {
		c.members = append(c.members, &member{t: t, c: c, id: transport.NodeID(i + 1), raft: uint64(i + 1), dir: t.TempDir(), joins: i >= first})
	}
	for _, m := range c.members[:first] {
		m.start()
	}
	t.Cleanup(func() {
		for _, m := range c.members {
			if m.replica != nil {
				m.shutdown()
			}
		}
	})
	return c
}

// always gives every store its turn at once. So raft begins before the store is open.
var always = func() <-chan struct{} {
	turns := make(chan struct{})
	close(turns)
	return turns
}()

func (m *member) Deliver(from transport.NodeID, msgs []transport.Message) {
	time.Sleep(latency)
	if m.c.isCut(from, m.id) {
		return
	}
	if lose := m.c.lose.Load(); lose != nil {
		msgs = slices.DeleteFunc(slices.Clone(msgs), func(msg transport.Message) bool { return (*lose)(&msg.Message) })
	}
	m.node.Deliver(from, msgs)
}
func (m *member) Unreachable(to transport.NodeID) { m.node.Unreachable(to) }
func (m *member) BeginSnapshot(from transport.NodeID, h transport.SnapshotHeader) (string, bool, error) {
	if m.c.isCut(from, m.id) {
		return "", false, nil
	}
	dir, err := m.node.IncomingDir(h.Group)
	return dir, err == nil, err
}
func (m *member) FinishSnapshot(_ transport.NodeID, h transport.SnapshotHeader, dir string) error {
	return m.node.DeliverSnapshot(h.Group, h.Message, dir)
}
func (m *member) AbortSnapshot(transport.NodeID, transport.SnapshotHeader, string, error) {}

func (m *member) start() {
	m.t.Helper()
	host := m.c.network.Host()
	address := func(id transport.NodeID) (string, bool) { return fmt.Sprint("127.0.0.1:", id), true }
	own, _ := address(m.id)
	listener, err := host.Listen(own)
	must(m.t, err)
	logger := slog.New(slog.DiscardHandler)
	m.log, err = wal.Open(wal.Options{
		Dir: filepath.Join(m.dir, "wal"), SegmentBytes: 1 << 20, NoPrezero: true, FS: noSyncFS{wal.OS}, Logger: logger,
	})
	must(m.t, err)
	m.net = transport.New(transport.Options{
		Self: m.id, Cluster: "test", Listener: listener, Dial: host.Dial, Resolve: address, Logger: logger,
	}, m)
	m.node = multiraft.New(multiraft.Options{Log: m.log, Transport: m.net, Logger: logger, Tick: 20 * time.Millisecond,
		Space: func() multiraft.Space { return multiraft.Space(m.space.Load()) }})
	ctx, cancel := context.WithCancel(context.Background())
	m.stop = cancel
	m.running.Go(func() {
		if err := m.node.Run(ctx); err != nil {
			m.t.Errorf("node %d: %v", m.id, err)
		}
	})
	m.running.Go(func() { _ = m.net.Run(ctx) })
	members, voters := m.c.group(m.joins)
	opts := Options{
		Cluster: "test", Namespace: "default", Group: testGroup, Replica: m.raft, Members: members, Voters: voters,
		Preferred: m.id == 1, Dir: filepath.Join(m.dir, "default-0"), OpenEngine: m.openEngine,
		Cache: store.NewCache(1<<20, 0), Log: m.log, Node: m.node, Logger: logger,
		Fatal: func(err error) { m.t.Errorf("node %d: %v", m.id, err) }, Settings: Settings{EventFormat: event.ImportFormat}, StoreTurns: always,
	}
	if m.c.disk != nil {
		opts.Cache = store.NewCache(-1, 0)
	}
	if m.c.tune != nil {
		m.c.tune(&opts)
	}
	m.replica, err = Open(opts)
	must(m.t, err)
	m.replica.SetMembers(members)
	m.live.Store(m.replica)
}

// group returns the nodes of all members, and the voters of the new group unless the caller joins
// later.
func (c *cluster) group(joins bool) (members map[uint64]transport.NodeID, voters []uint64) {
	members = map[uint64]transport.NodeID{}
	for _, m := range c.members {
		members[m.raft] = m.id
		if !m.joins && !joins {
			voters = append(voters, m.raft)
		}
	}
	return members, voters
}

func (m *member) openEngine(dir string) (engine.Engine, error) {
	e, err := mem.Open(dir, mem.Options{CrashPoints: true, Disk: m.c.disk})
	if err == nil && filepath.Base(dir) == storeDir {
		m.engine.Store(e)
	}
	return e, err
}

// crash ends the member as kill -9 does. The store keeps one of its states since the last flush,
// chosen by pick.
func (m *member) crash(pick func(n int) int) {
	m.t.Helper()
	m.replica.State() // opens the store
	m.stop()
	m.running.Wait()
	survived := filepath.Join(m.dir, "survived")
	noted, _ := os.ReadFile(m.positionFile()) // before a flush that the crash may undo
	must(m.t, m.engine.Load().Crash(survived, pick))
	if len(noted) > 0 {
		must(m.t, os.WriteFile(filepath.Join(survived, positionFile), noted, 0o644))
	}
	m.shutdown()
	live := filepath.Join(m.dir, "default-0", storeDir)
	must(m.t, os.RemoveAll(live))
	must(m.t, os.Rename(survived, live))
}

func (m *member) positionFile() string {
	return filepath.Join(m.dir, "default-0", storeDir, positionFile)
}

// shutdown ends the member as SIGTERM does.
func (m *member) shutdown() {
	m.live.Store(nil)
	m.stop()
	m.running.Wait()
	if err := m.replica.Close(); err != nil {
		m.t.Errorf("node %d: close: %v", m.id, err)
	}
	m.net.Close()
	_ = m.log.Close()
	m.replica = nil
}

// wipe deletes all files of the member.
func (m *member) wipe() { must(m.t, os.RemoveAll(m.dir)) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// leader waits until a replica serves as leader, and returns its member.
func (c *cluster) leader() *member {
	c.t.Helper()
	var found *member
	testkit.Eventually(c.t, "a leader serves", func() bool {
		found = c.serving()
		return found != nil
	})
	return found
}

// serving returns the member that serves as leader in the latest term, or nil.
func (c *cluster) serving() (found *member) {
	for _, m := range c.members {
		if m.replica == nil || !m.replica.Leading() {
			continue
		}
		if found == nil || m.replica.Leadership().Term > found.replica.Leadership().Term {
			found = m
		}
	}
	return found
}

func request(args ...string) *command.Request {
	r := &command.Request{}
	for _, a := range args {
		r.Args = append(r.Args, []byte(a))
	}
	r.Spec, r.ReadStale = command.LookupStale(r.Args[0])
	if r.Spec == nil {
		panic(fmt.Sprint("no such command: ", args))
	}
	if len(r.Spec.Subcommands) > 0 {
		r.Spec = r.Spec.Subcommand(r.Args[1])
	}
	return r
}

// submit runs requests as one lane and waits for the answers.
func (m *member) submit(reqs ...*command.Request) {
	m.t.Helper()
	answered(m.t, "a lane", m.pending(reqs...))
}

// do runs one command on the leader, and repeats it until it is answered.
func (c *cluster) do(args ...string) string {
	c.t.Helper()
	reply := ""
	testkit.Eventually(c.t, fmt.Sprint(args, " is answered"), func() bool {
		req := request(args...)
		c.leader().submit(req)
		reply = string(req.Reply.Buf)
		return req.Outcome == command.Answered
	})
	return reply
}

// writeRows changes rows of the partition's own, and returns when that is applied.
func (r *Replica) writeRows(ctx context.Context, changes ...event.OwnChange) error {
	return r.runTask(ctx, &task{spec: writeTask, run: func(l *queuedLane, req *command.Request) {
		b := r.evaluator.openBatch()
		for _, change := range changes {
			b.Put(change)
		}
		r.proposer.answerWithBatch(l, req, b)
	}})
}

// do runs f on the replica's goroutine and waits for it.
func (r *Replica) do(ctx context.Context, f func()) error {
	done := make(chan struct{})
	r.box.call(func() {
		f()
		close(done)
	})
	select {
	case <-done:
		return nil
	case <-r.done:
		return ErrClosed
	case <-ctx.Done():
		return ctx.Err()
	}
}
