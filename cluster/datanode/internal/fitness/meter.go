package fitness

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cluster/datanode/internal/disk"
	"github.com/zankv/zankv/cluster/datanode/internal/replicas"
	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/monitoring/slowness"
	"github.com/zankv/zankv/cluster/multiraft"
	"github.com/zankv/zankv/cluster/multiraft/transport"
)

const (
	pingsPerRound = 5
	// cutAfter is the number of rounds after which all nodes have noticed a death or a return.
	cutAfter = 8
	// slowestBulk is the rate, in bytes a second, at which a healthy disk or line may take a large write.
	slowestBulk = 10 << 20
)

// Options configure a Meter. All are required.
type Options struct {
	ID        meta.NodeID
	Meta      meta.Watcher
	Table     *replicas.Table
	Raft      *multiraft.Node
	Transport *transport.Transport
	Latency   *disk.Latency
	Logger    *slog.Logger
}

// Meter measures and judges one node.
type Meter struct {
	o     Options
	lines lines
	last  atomic.Pointer[State]

	// The goroutine of Run owns the fields below.
	panel            slowness.Panel
	sync, scheduling slowness.Series
	view             *meta.View
	groups           []slowness.Group // of view
	cutFor           int              // rounds
	writing          uint64           // number of the write at the end of the last round
	largest          int64            // write of the last round
	copied           uint64           // bytes of snapshots up to the last round
}

// State is the immutable result of a round.
type State struct {
	slowness.Figures
	// Lag is zero unless the node has lagged lately.
	Lag slowness.Lag
	// Cut are the nodes that this one has had no line to for a while, although they run.
	Cut []uint64
	// Cluster includes this node.
	Cluster slowness.Cluster
}

// New returns a Meter that knows nothing until Run.
func New(o Options) *Meter {
	m := &Meter{o: o, lines: lines{transport: o.Transport, started: time.Now()}}
	m.lines.round = m.Round()
	m.last.Store(new(State))
	return m
}

// Round returns the time between two States.
func (m *Meter) Round() time.Duration { return max(time.Second, m.o.Raft.ElectionTimeout()) }

// State returns the latest one.
func (m *Meter) State() *State { return m.last.Load() }

// Slow reports whether a node says that it is slow. It answers, then.
func (m *Meter) Slow(node uint64) bool {
	f := m.State().Cluster[node]
	return f != nil && f.Slow
}

// Receive handles those of a node's messages that are pings, or their answers.
func (m *Meter) Receive(from transport.NodeID, msgs []transport.Message) {
	for i := range msgs {
		if msgs[i].Group == pingGroup {
			m.lines.receive(uint64(from), &msgs[i].Message)
		}
	}
}

// Run measures until ctx ends. Then it returns nil.
func (m *Meter) Run(ctx context.Context) error {
	ticker := time.NewTicker(m.Round() / pingsPerRound)
	defer ticker.Stop()
	for ends := time.Now(); ; {
		var figures []byte
		select {
		case <-ctx.Done():
			return nil
		case due := <-ticker.C:
			m.scheduling.Add(time.Since(due))
		}
		if now := time.Now(); now.After(ends) {
			figures, ends = m.endRound().Encode(), now.Add(m.Round()-m.Round()/pingsPerRound/2)
		}
		m.lines.ping(figures)
	}
}

func (m *Meter) endRound() *State {
	m.followPlacement()
	was, now, self := m.State(), m.measure(), uint64(m.o.ID)
	now.Cluster[self] = &now.Figures
	groups := m.groups
	if m.o.Raft.Unfit()&multiraft.UnfitDisk != 0 { // package disk has that case, with a hold of its own
		groups = nil
	}
	now.Verdict, now.Lag = m.panel.Next(now.Cluster, self, groups, m.leads())
	if cut := now.Cluster.Cut(self); len(cut) == 0 {
		m.cutFor = 0
	} else if m.cutFor++; m.cutFor >= cutAfter {
		now.Cut = cut
	}
	m.last.Store(now)
	// Raft's flag holds for all partitions. Handicap keeps a spared node from leading the others.
	m.o.Raft.SetUnfit(multiraft.UnfitSlow, now.Slow && !now.Spared)
	if now.Slow && (!was.Slow || was.Spared && !now.Spared) {
		m.o.Logger.Warn("this node is much slower than the others: it gives up its leaderships",
			"cause", string(now.Lag.Cause), "own", now.Lag.Own.String(), "usual", now.Lag.Usual.String(),
			"except_in_leader_dcs", now.Spared)
	} else if was.Slow && !now.Slow {
		m.o.Logger.Info("this node has kept up with the others for a while: it may lead again")
	}
	return now
}

// measure returns a State with this node's figures, and with the others' as its Cluster.
func (m *Meter) measure() *State {
	took, largest := m.o.Raft.TakeWrites()
	number, bytes := m.o.Raft.Writing()
	if number != 0 {
		largest = max(largest, bytes)
	}
	if number != 0 && number == m.writing { // it has lasted the whole round
		took = m.Round()
	}
	t := m.o.Transport.Metrics()
	copied := t.SnapshotSentBytes + t.SnapshotReceivedBytes
	// A large write or a snapshot also delays what follows it, on the disk and on the lines.
	bulk := max(largest, m.largest) + int64(copied-m.copied)
	excused := min(time.Duration(float64(bulk)/slowestBulk*float64(time.Second)), 10*m.Round())
	m.writing, m.largest, m.copied = number, largest, copied
	m.sync.Add(max(took, m.o.Latency.TakeProbe()))
	s := &State{Figures: slowness.Figures{Sync: m.sync.EndRound(excused), Scheduling: m.scheduling.EndRound(excused)}}
	s.RoundTrips, s.Cluster = m.lines.endRound(excused)
	return s
}

func (m *Meter) leads() bool {
	for _, r := range m.o.Table.All {
		if r.Leading() {
			return true
		}
	}
	return false
}

// followPlacement finds the different groups of voters that this node is in.
func (m *Meter) followPlacement() {
	view := m.o.Meta.View()
	if view == m.view {
		return
	}
	groups, peers := map[string]slowness.Group{}, map[uint64]bool{}
	for _, ns := range view.Namespaces {
		for i := range ns.Partitions {
			if p := &ns.Partitions[i].Placement; p.Has(m.o.ID) {
				g := groupOf(view, p, m.o.ID)
				groups[fmt.Sprint(g)] = g
				for _, id := range g.Voters {
					peers[id] = true
				}
			}
		}
	}
	delete(peers, uint64(m.o.ID))
	m.lines.setPeers(peers)
	m.view, m.groups = view, slices.Collect(maps.Values(groups))
}
