package multiraft

import (
	"errors"
	"sync"
	"sync/atomic"

	"go.etcd.io/etcd/raft/v3/quorum"
	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cluster/multiraft/transport"
	"github.com/zankv/zankv/wal"
)

// The caller watches the disk (Writing), and sets UnfitDisk if it hangs. While the loop runs, it then
// hands the leaderships over (unfit.go). But a loop that waits for the log can't step raft. So it stops
// the heartbeats beside the log, and the followers elect a leader as after a crash. Withheld messages
// are harmless: the lease gets no answers, and ends before anybody is elected (lease.go).
//
// An election takes two syncs in a row, and on disks that are all slow it may never end. So a leader
// gives way only if it is replaceable: the other voters whose disks are quick make a quorum without it,
// and one of them is fit to lead. Otherwise it stays, and its lease still serves reads. That includes
// all groups of one or two voters.
//
// A node knows the others' disks from their extents (witness.go), which go on beside the log. A node
// calls its disk strained well before it calls it hung. So when all disks become slow together, the
// leader hears of the others' before it gives up on its own.

const (
	// diskNewsAge is the number of election timeouts for which a node's last extent counts.
	diskNewsAge = 3
	// overdueAfter is the number of election timeouts for which messages collect in the inbox.
	overdueAfter = 5
	// recoverTogether is the number of election timeouts for which a leader with a quick disk doesn't count on a node
	// that was unfit. After a common stall, its own node becomes fit at about the same time.
	recoverTogether = 10
)

// ErrStuck is returned for questions to a loop that has begun no round for several election timeouts.
var ErrStuck = errors.New("multiraft: the loop waits for the disk")

// disks is what a node knows about its own disk and those of the others.
type disks struct {
	strained atomic.Bool
	writing  atomic.Uint64 // number of the write that the loop waits for, or 0
	bytes    atomic.Int64  // of its entries
	times    writeTimes

	// mu is taken last. Deliver writes, so that the news also reach a loop that waits for the log.
	mu struct {
		sync.Mutex
		others map[transport.NodeID]diskNews
	}
}

// diskNews is the part of an extent that concerns the sender's disk.
type diskNews struct {
	at, unfitAt     int64 // of the last extent, and of the last one that said unfit; 0 for none
	strained, unfit bool
}

// SetStrained says whether this node's disk is too slow at the moment to carry an election. It never
// blocks.
func (n *Node) SetStrained(strained bool) { n.disks.strained.Store(strained) }

// Writing returns the number of the write to the log that the loop waits for, and the size of its
// entries. The number is 0 if there is none. It never blocks.
func (n *Node) Writing() (number uint64, bytes int64) {
	return n.disks.writing.Load(), n.disks.bytes.Load()
}

func (d *disks) beginWrite(number uint64, updates []wal.Update) {
	bytes := 0
	for i := range updates {
		for j := range updates[i].Entries {
			bytes += len(updates[i].Entries[j].Data)
		}
	}
	d.bytes.Store(int64(bytes))
	d.writing.Store(number)
}

// note records an extent's context.
func (d *disks) note(from transport.NodeID, context []byte, now int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.mu.others == nil {
		d.mu.others = make(map[transport.NodeID]diskNews)
	}
	news := d.mu.others[from]
	news.at, news.strained, news.unfit = now, strainedIn(context), unfitIn(context)&UnfitDisk != 0
	if news.unfit {
		news.unfitAt = now
	}
	d.mu.others[from] = news
}

// replaceable reports whether the other voters can elect a leader and commit without this replica.
func (g *Group) replaceable() bool {
	d := &g.node.disks
	d.mu.Lock()
	defer d.mu.Unlock()
	timeout := int64(g.node.ElectionTimeout())
	since := g.node.clock.now() - diskNewsAge*timeout
	quick, fit := make(map[uint64]bool), false
	for id := range g.voters.IDs() {
		news, known := d.mu.others[g.cfg.Nodes[id]]
		quick[id] = id != g.cfg.Replica && known && news.at > since && !news.strained
		settled := news.unfitAt == 0 || news.at-news.unfitAt > recoverTogether*timeout
		fit = fit || quick[id] && !news.unfit && (settled || d.strained.Load())
	}
	return fit && g.voters.VoteResult(quick) == quorum.VoteWon
}

// givesWay reports whether a leader leaves its group to the others because of its disk.
func (g *Group) givesWay() bool { return g.node.Unfit()&UnfitDisk != 0 && g.replaceable() }

// tellBeside sends extents while the log is written. ticks counts the ticks of this write.
func (n *Node) tellBeside(ticks int) {
	if !n.fitnessChanged() && ticks%n.opts.ElectionTicks != 0 {
		return
	}
	for node, w := range n.others {
		if w.groups > 0 {
			n.sendExtent(node)
		}
	}
}

// Messages would collect without bound while the loop is stuck. So once the oldest is overdue, further
// ones are dropped as if the network had lost them. Only the latest heartbeat, or answer to one, of each
// replica is kept. They come after all other messages, and the loop answers them beside the log as
// before. Raft gets a heartbeat that is no older than the last one answered, so the promise holds.

// sender identifies a replica that sends messages to one of this node.
type sender struct {
	group   *Group
	replica uint64
}

// Stuck reports whether messages have waited for the loop for several election timeouts.
func (n *Node) Stuck() bool {
	n.inbox.Lock()
	defer n.inbox.Unlock()
	return n.overdueLocked(n.clock.now())
}

func (n *Node) overdueLocked(now int64) bool {
	return n.inbox.since != 0 && now-n.inbox.since > overdueAfter*int64(n.ElectionTimeout())
}

// keepLatestLocked takes a message while the inbox is overdue.
func (n *Node) keepLatestLocked(in *inbound) {
	if t := in.msg.Type; t != raftpb.MsgHeartbeat && t != raftpb.MsgHeartbeatResp {
		return
	}
	if n.inbox.latest == nil {
		n.inbox.latest = make(map[sender]*inbound)
	}
	kept := *in
	n.inbox.latest[sender{in.group, in.msg.From}] = &kept
}

// endOverdueLocked puts the kept heartbeats behind the other messages, for the round that takes them.
func (n *Node) endOverdueLocked() {
	for _, in := range n.inbox.latest {
		n.inbox.msgs = append(n.inbox.msgs, *in)
	}
	n.inbox.latest, n.inbox.since = nil, 0
}
