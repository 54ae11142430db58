package fitness

import (
	"cmp"
	"sync"
	"time"

	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cluster/monitoring/slowness"
	"github.com/zankv/zankv/cluster/multiraft/transport"
)

// pingGroup is a raft group that doesn't exist. Release 1.3.0 drops its messages.
//
//	Type     MsgHeartbeat for a ping, MsgHeartbeatResp for its answer
//	Index    when the ping was sent, in ns since the start of its sender
//	Context  in some pings, the sender's slowness.Figures
const pingGroup = 1<<63 | 0x510

// brokenAfter is the number of rounds without an answer after which a line is broken. Figures count a round longer.
const brokenAfter = 3

// lines measures the round trips to other nodes, and keeps their figures.
type lines struct {
	transport *transport.Transport
	started   time.Time
	round     time.Duration

	mu sync.Mutex
	to map[uint64]*line
}

type line struct {
	trips   slowness.Series
	waiting time.Time // when the first ping after the last answer was sent; zero if there is none
	figures *slowness.Figures
	told    time.Time
}

// setPeers replaces the nodes that get pings.
func (ls *lines) setPeers(ids map[uint64]bool) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	to := map[uint64]*line{}
	for id := range ids {
		to[id] = cmp.Or(ls.to[id], new(line))
	}
	ls.to = to
}

// ping sends a ping to each node. figures may be nil.
func (ls *lines) ping(figures []byte) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	now := time.Now()
	for id, l := range ls.to {
		l.waiting = cmp.Or(l.waiting, now)
		ls.send(id, raftpb.Message{Type: raftpb.MsgHeartbeat, Index: uint64(now.Sub(ls.started)), Context: figures})
	}
}

func (ls *lines) send(to uint64, m raftpb.Message) {
	ls.transport.Send(transport.NodeID(to), []transport.Message{{Group: pingGroup, Message: m}})
}

func (ls *lines) receive(from uint64, m *raftpb.Message) {
	if m.Type == raftpb.MsgHeartbeat {
		ls.send(from, raftpb.Message{Type: raftpb.MsgHeartbeatResp, Index: m.Index})
	}
	ls.mu.Lock()
	defer ls.mu.Unlock()
	switch l, took := ls.to[from], time.Since(ls.started)-time.Duration(m.Index); {
	case l == nil:
	case m.Type == raftpb.MsgHeartbeatResp:
		l.waiting = time.Time{}
		l.trips.Add(took)
	case len(m.Context) > 0:
		l.figures, l.told = slowness.Decode(m.Context), time.Now()
	}
}

// endRound returns this node's round trips, and the recent figures of the others.
func (ls *lines) endRound(excused time.Duration) (trips map[uint64]time.Duration, others slowness.Cluster) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	trips, others = map[uint64]time.Duration{}, slowness.Cluster{}
	now := time.Now()
	for id, l := range ls.to {
		silence := now.Sub(cmp.Or(l.waiting, now))
		l.trips.Add(silence)
		if trips[id] = l.trips.EndRound(excused); silence-excused >= brokenAfter*ls.round {
			trips[id], l.trips = slowness.Broken, slowness.Series{} // a line that returns isn't slow for that
		}
		if l.figures != nil && now.Sub(l.told) <= (brokenAfter+1)*ls.round {
			others[id] = l.figures
		}
	}
	return trips, others
}
