package monitor

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cdc/base/metric"
	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/datanode/wallclock"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/monitoring/health"
	"github.com/zankv/zankv/cluster/multiraft"
	"github.com/zankv/zankv/cluster/multiraft/transport"
)

// clockGroup is a raft group that doesn't exist. Its messages carry a wallclock.Message, and older
// releases drop them. They take raft's connections, so nodes that can elect a leader can compare their
// clocks, too.
//
//	Type     MsgHeartbeat for a question, MsgHeartbeatResp for an answer
//	LogTerm  Life
//	Index    Sent
//	Commit   Wall
//	Reject   Steady
const clockGroup = 1<<63 | 0xC10C

var (
	clockOffset   = metric.Desc("clock_offset_seconds", "How far this node's clock is ahead of the time that it uses")
	clockPeer     = metric.Desc("clock_peer_offset_seconds", "How far another node's clock is ahead of this one's", "node")
	timeAhead     = metric.Desc("partition_time_ahead_seconds", "How far a partition's time for expiry is ahead", "partition")
	versionsAhead = metric.Desc("partition_versions_ahead_seconds", "How far a partition's versions are ahead", "partition")
)

// ClockOptions configures Clocks.
type ClockOptions struct {
	ID        meta.NodeID
	Table     *replicas.Table
	Raft      *multiraft.Node
	Transport *transport.Transport
	Now       func() time.Time // the wall clock
	Logger    *slog.Logger
	Meta      meta.Watcher
}

// Clocks compares the node's clock with those of the others.
type Clocks struct {
	o    ClockOptions
	Wall *wallclock.Guard // gives the time for versions and expiry
}

// NewClocks returns a node's Clocks.
func NewClocks(o ClockOptions) *Clocks {
	ck := &Clocks{o: o}
	var seen *meta.View // the Guard's lock covers both
	var peers []uint64
	ck.Wall = wallclock.New(wallclock.Options{
		System: o.Now, Round: o.Raft.ElectionTimeout(), Send: ck.sendClock,
		Peers: func() []uint64 {
			if view := o.Meta.View(); view != seen {
				seen, peers = view, clockPeers(view, o.ID)
			}
			return peers
		},
	})
	return ck
}

// clockPeers returns the other data nodes that run or hold replicas, without those of releases that
// don't compare clocks.
func clockPeers(view *meta.View, self meta.NodeID) (peers []uint64) {
	holds := map[meta.NodeID]bool{}
	for _, ns := range view.Namespaces {
		for i := range ns.Partitions {
			for _, id := range ns.Partitions[i].Placement.Nodes {
				holds[id] = true
			}
		}
	}
	for id, node := range view.Nodes {
		if id != self && node.Role == "" && node.EventFormat >= event.SetBackFormat && (node.Live || holds[id]) {
			peers = append(peers, uint64(id))
		}
	}
	slices.Sort(peers)
	return peers
}

func (ck *Clocks) sendClock(to uint64, m wallclock.Message) {
	out := raftpb.Message{
		Type: raftpb.MsgHeartbeat, LogTerm: m.Life, Index: uint64(m.Sent), Commit: uint64(m.Wall), Reject: m.Steady,
	}
	if m.Answer {
		out.Type = raftpb.MsgHeartbeatResp
	}
	ck.o.Transport.Send(transport.NodeID(to), []transport.Message{{Group: clockGroup, Message: out}})
}

// Receive handles those of a node's messages that are about clocks.
func (ck *Clocks) Receive(from transport.NodeID, msgs []transport.Message) {
	for i := range msgs {
		if m := &msgs[i]; m.Group == clockGroup {
			ck.Wall.Receive(uint64(from), wallclock.Message{
				Answer: m.Type == raftpb.MsgHeartbeatResp, Life: m.LogTerm, Sent: time.Duration(m.Index),
				Wall: int64(m.Commit), Steady: m.Reject,
			})
		}
	}
}

// Run compares the clocks until ctx ends, and keeps an outlier from leading.
func (ck *Clocks) Run(ctx context.Context) error {
	outlier := false
	ck.Wall.Run(ctx, func(s wallclock.Status) {
		ck.o.Raft.SetUnfit(multiraft.UnfitClock, s.Outlier)
		if s.Outlier && !outlier {
			ck.o.Logger.Error("this node's clock differs from the others': it uses their time, and stops leading",
				"ahead", s.Offset.Round(time.Millisecond).String())
		} else if outlier && !s.Outlier {
			ck.o.Logger.Info("this node's clock agrees with the others' again")
		}
		outlier = s.Outlier
		for _, r := range ck.o.Table.All {
			r.NoteClock()
		}
	})
	return nil
}

func (ck *Clocks) lookAtClock() health.Clock {
	s := ck.Wall.Status()
	c := health.Clock{Outlier: s.Outlier, Disputed: s.Disputed, Offset: s.Offset, Peers: s.Peers}
	for ns, r := range ck.o.Table.All {
		if t := r.TimeStatus(); r.Leading() {
			c.Partitions = append(c.Partitions, health.PartitionTime{
				Namespace: ns.Meta.Name, Partition: r.Name(),
				Ahead: t.Ahead, VersionsAhead: t.VersionsAhead, Moving: t.Moving,
			})
		}
	}
	return c
}

func clockHealth(c *health.Clock, out metric.Scrape) {
	out.Gauge(clockOffset, c.Offset.Seconds())
	for id, offset := range c.Peers {
		out.Gauge(clockPeer, offset.Seconds(), nodeLabel(id))
	}
	for _, t := range c.Partitions {
		out.Gauge(timeAhead, t.Ahead.Seconds(), t.Partition)
		out.Gauge(versionsAhead, t.VersionsAhead.Seconds(), t.Partition)
	}
}
