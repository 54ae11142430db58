package multiraft

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cdc/base/wakeup"
	"github.com/zankv/zankv/cdc/event/limits"
	"github.com/zankv/zankv/cluster/memory"
	"github.com/zankv/zankv/cluster/multiraft/transport"
	"github.com/zankv/zankv/wal"
)

// Sender is the part of the transport that the loop uses.
type Sender interface {
	Send(to transport.NodeID, msgs []transport.Message)
	SendSnapshot(ctx context.Context, to transport.NodeID, h transport.SnapshotHeader, dir string) error
}

// Options configure a Node. Log, Transport and Logger are required.
type Options struct {
	Log       *wal.Log
	Transport Sender
	Logger    *slog.Logger
	// Tick is raft's unit of time (default 100 ms). A follower starts an election after
	// ElectionTicks (10) without a message from the leader. A leader sends heartbeats every
	// HeartbeatTicks (1).
	Tick           time.Duration
	ElectionTicks  int
	HeartbeatTicks int
	// MaxBacklog bounds the entries that wait to be applied by one state machine, in bytes (default
	// 64 MiB). A replica with a larger backlog takes no new entries until it has caught up.
	MaxBacklog int64
	// Memory says when memory is short. A sixteenth of MaxBacklog holds then, because the backlogs of
	// many replicas add up. It may be nil.
	Memory *memory.Guard
	// LostHistory says that the log may lack acknowledged entries or votes. The replicas then
	// rejoin their groups (rejoin.go). If such a loss is discovered while the node runs, the loop
	// calls OnLostHistory and waits for it. OnLostHistory must durably record that the next Node is
	// opened with LostHistory, until Rejoining is false. If it fails, the node stops.
	LostHistory   bool
	OnLostHistory func() error
	// MaxCatchUp bounds the bytes from the log that one node was sent and hasn't acknowledged
	// (default limits.CatchUp). A single entry may exceed it. It leaves room in the transport's
	// queue for other messages.
	MaxCatchUp int64
	// Space returns how much can still be written to the node's disk (default: always enough). The
	// loop calls it, so it must not block.
	Space func() Space
}

// mostBacklog returns the bound that holds now for the backlog of one state machine.
func (o *Options) mostBacklog() int64 {
	if o.Memory.Short() {
		return o.MaxBacklog / 16
	}
	return o.MaxBacklog
}

func (o *Options) setDefaults() {
	o.Tick = cmp.Or(o.Tick, 100*time.Millisecond)
	o.ElectionTicks = cmp.Or(o.ElectionTicks, 10)
	o.HeartbeatTicks = cmp.Or(o.HeartbeatTicks, 1)
	o.MaxBacklog = cmp.Or(o.MaxBacklog, 64<<20)
	o.MaxCatchUp = cmp.Or(o.MaxCatchUp, limits.CatchUp)
	if o.Space == nil {
		o.Space = func() Space { return SpaceEnough }
	}
}

// ErrStopped is returned for groups of a node that has stopped.
var ErrStopped = errors.New("multiraft: the node stopped")

// roundBytes bounds the proposals of one round. The last one may exceed it. Without a bound, small
// writes would wait for all large ones that have arrived before them, in whichever group.
const roundBytes = 8 << 20

type inbound struct {
	group *Group
	from  transport.NodeID // 0 for a snapshot
	msg   raftpb.Message
	dir   string // folder of the snapshot's files
	// beside says that the heartbeat was answered while the log was written.
	beside bool
}

type task struct {
	group *Group
	do    func()
}

// arrivals is the work that other goroutines give to the loop.
type arrivals struct {
	msgs    []inbound
	tasks   []task
	touched []*Group
}

// reset empties a, keeps its memory for reuse and drops its references.
func (a *arrivals) reset() {
	clear(a.msgs)
	clear(a.tasks)
	clear(a.touched)
	a.msgs, a.tasks, a.touched = a.msgs[:0], a.tasks[:0], a.touched[:0]
}

// Node drives the raft groups of one data node.
type Node struct {
	opts    Options
	clock   clock
	ctx     context.Context // ends when Run returns
	stop    context.CancelFunc
	wake    chan struct{}
	applied chan struct{} // a state machine has applied more, and its followers wait for the news
	acked   chan struct{} // a follower has acknowledged entries
	stopped chan struct{}
	tasks   sync.WaitGroup
	unfit   atomic.Uint32 // an Unfit
	disks   disks
	// otherHasSpace is set at each tick.
	otherHasSpace atomic.Bool
	// rejoined is set by Rejoined, until the next loss.
	rejoined atomic.Bool

	groups struct {
		sync.RWMutex
		byID map[uint64]*Group
	}

	// inbox collects the arrivals since the last round.
	inbox struct {
		sync.Mutex
		arrivals
		err error
		// since is when the first of the messages came, or 0. latest has those that came when it was
		// overdue (hung.go).
		since  int64
		latest map[sender]*inbound
	}

	// Only the loop uses the fields below.
	round   []*Group // groups to process in this round
	working []*Group // the groups of this round that have a Ready
	spare   arrivals // the previous round's arrivals, kept for their memory
	outbox  map[transport.NodeID][]transport.Message
	updates []wal.Update
	lost    bool // the log may lack acknowledged entries or votes
	others  map[transport.NodeID]*witness
	ticks   int
	writes  uint64 // counts the writes to the log
	ticker  <-chan time.Time
	ticked  bool // a tick came while the log was written
	room    int  // bytes of proposals that this round may still take
	// extentUpdates are the extents of other nodes' logs, to be written in the next round (witness.go).
	extentUpdates []wal.Update
	windows       map[transport.NodeID]*window
	replays       *readAhead // for the state machines
	toldUnfit     Unfit      // the reasons that the other nodes were told last
	toldStrained  bool
}

// New returns a Node. It does nothing before Run.
func New(opts Options) *Node {
	opts.setDefaults()
	n := &Node{
		opts: opts, wake: make(chan struct{}, 1), applied: make(chan struct{}, 1), acked: make(chan struct{}, 1), stopped: make(chan struct{}),
		outbox: make(map[transport.NodeID][]transport.Message), lost: opts.LostHistory,
		others:  make(map[transport.NodeID]*witness),
		windows: make(map[transport.NodeID]*window),
	}
	n.clock, n.replays = newClock(), n.newReadAhead()
	n.ctx, n.stop = context.WithCancel(context.Background())
	n.groups.byID = make(map[uint64]*Group)
	return n
}

// Add starts a replica. Its state machine may be called from this point on.
func (n *Node) Add(cfg GroupConfig) (*Group, error) {
	var g *Group
	err := n.wait(func() (err error) {
		g, err = newGroup(n, cfg)
		if err != nil {
			return err
		}
		n.groups.Lock()
		n.groups.byID[cfg.ID] = g
		n.groups.Unlock()
		n.trackNodesOf(g)
		if cfg.Campaign && (g.rejoin == nil && (g.voteGrace == 0 || g.members.alone)) {
			// Raft refuses only if the replica may not campaign. Then another replica does.
			_ = g.raft.Campaign()
		}
		n.include(g)
		return nil
	})
	return g, err
}

// Remove stops a replica. After Remove returns, its state machine isn't called any more. Remove
// waits for a snapshot installation in progress, so a goroutine that the installation depends on
// must not call it.
func (n *Node) Remove(id uint64) error {
	var g *Group
	err := n.wait(func() error {
		n.groups.Lock()
		defer n.groups.Unlock()
		if g = n.groups.byID[id]; g != nil {
			g.removed = true
			g.lease.drop()
			g.reads.fail()
			g.freeWindows()
			n.replays.drop(g)
			g.changes.begin(0)
			g.endHandover(ErrNotLeader)
			n.untrack(g, g.cfg.Nodes)
		}
		delete(n.groups.byID, id)
		return nil
	})
	if err == nil && g != nil {
		g.installing.Wait()
	}
	return err
}

// Group returns the replica with this group id, or nil.
func (n *Node) Group(id uint64) *Group {
	n.groups.RLock()
	defer n.groups.RUnlock()
	return n.groups.byID[id]
}

// wait runs f in the loop and returns its error.
func (n *Node) wait(f func() error) error {
	done := make(chan error, 1)
	n.do(nil, func() { done <- f() })
	select {
	case err := <-done:
		return err
	case <-n.stopped:
		return ErrStopped
	}
}

// do runs f in the loop's next round. If g isn't nil, the round also processes g.
func (n *Node) do(g *Group, f func()) {
	n.inbox.Lock()
	n.inbox.tasks = append(n.inbox.tasks, task{group: g, do: f})
	n.inbox.Unlock()
	n.poke()
}

func (n *Node) touch(g *Group) {
	n.inbox.Lock()
	n.inbox.touched = append(n.inbox.touched, g)
	n.inbox.Unlock()
	n.poke()
}

func (n *Node) poke() { wakeup.Send(n.wake) }

// fail makes Run end with err.
func (n *Node) fail(err error) {
	n.inbox.Lock()
	if n.inbox.err == nil {
		n.inbox.err = err
	}
	n.inbox.Unlock()
	n.poke()
}

// Deliver takes messages from another node, in order. It implements the transport's handler.
func (n *Node) Deliver(from transport.NodeID, msgs []transport.Message) {
	n.groups.RLock()
	defer n.groups.RUnlock()
	n.inbox.Lock()
	defer n.inbox.Unlock()
	now := n.clock.now()
	overdue := n.overdueLocked(now)
	if n.inbox.since == 0 {
		n.inbox.since = now
	}
	for i := range msgs {
		if msgs[i].Group == extentGroup {
			m := msgs[i].Message
			if m.Type == raftpb.MsgHeartbeat {
				n.disks.note(from, m.Context, now)
			}
			if !overdue {
				n.inbox.tasks = append(n.inbox.tasks, task{do: func() { n.handleExtent(from, &m) }})
			}
		} else if g := n.groups.byID[msgs[i].Group]; g != nil && overdue {
			n.keepLatestLocked(&inbound{group: g, from: from, msg: msgs[i].Message})
		} else if g != nil {
			n.inbox.msgs = append(n.inbox.msgs, inbound{group: g, from: from, msg: msgs[i].Message})
			if msgs[i].Type == raftpb.MsgAppResp {
				wakeup.Send(n.acked)
			}
		}
	}
	n.poke()
}

// DeliverSnapshot takes a snapshot message whose files have arrived in dir. The node owns dir from
// this point on.
func (n *Node) DeliverSnapshot(group uint64, message []byte, dir string) error {
	var m raftpb.Message
	if err := m.Unmarshal(message); err != nil {
		return fmt.Errorf("multiraft: group %d: snapshot message: %w", group, err)
	}
	g := n.Group(group)
	if g == nil {
		return fmt.Errorf("multiraft: group %d has no replica here", group)
	}
	n.inbox.Lock()
	n.inbox.msgs = append(n.inbox.msgs, inbound{group: g, msg: m, dir: dir})
	n.inbox.Unlock()
	n.poke()
	return nil
}

// IncomingDir names a folder for the files of a snapshot that another node is about to send.
func (n *Node) IncomingDir(group uint64) (string, error) {
	g := n.Group(group)
	if g == nil {
		return "", fmt.Errorf("multiraft: group %d has no replica here", group)
	}
	return g.cfg.Machine.IncomingDir()
}

// Unreachable tells raft that messages to a node were lost.
func (n *Node) Unreachable(to transport.NodeID) {
	n.do(nil, func() {
		n.groups.RLock()
		defer n.groups.RUnlock()
		for _, g := range n.groups.byID {
			for replica, node := range g.cfg.Nodes {
				if node == to && replica != g.cfg.Replica {
					g.freeWindow(replica)
					g.raft.ReportUnreachable(replica)
				}
			}
		}
	})
}
