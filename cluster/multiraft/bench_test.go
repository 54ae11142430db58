package multiraft

import (
	"log/slog"
	"math"
	"path/filepath"
	"testing"

	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cluster/multiraft/transport"
	"github.com/zankv/zankv/wal"
)

// BenchmarkTick measures what a tick costs a node that leads a thousand idle groups. The groups have
// one voter each, so that no network is needed.
func BenchmarkTick(b *testing.B) {
	log, err := wal.Open(wal.Options{Dir: filepath.Join(b.TempDir(), "wal"), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		b.Fatal(err)
	}
	defer log.Close()
	n := New(Options{Log: log, Logger: slog.New(slog.DiscardHandler)})
	for id := range uint64(1000) {
		g, err := newGroup(n, GroupConfig{
			ID: id + 1, Replica: 1, Nodes: map[uint64]transport.NodeID{1: 1}, Applied: 1, AppliedTerm: 1,
			ConfState: raftpb.ConfState{Voters: []uint64{1}}, Machine: idle{},
		})
		if err != nil {
			b.Fatal(err)
		}
		n.groups.byID[g.cfg.ID] = g
		if err := g.raft.Campaign(); err != nil {
			b.Fatal(err)
		}
	}
	for b.Loop() {
		if err := n.runRound(true); err != nil {
			b.Fatal(err)
		}
	}
}

// idle is a state machine without work.
type idle struct{ StateMachine }

func (idle) TakeProposal() *Proposal      { return nil }
func (idle) Committed(Committed)          {}
func (idle) Backlog() int64               { return 0 }
func (idle) Applied() uint64              { return math.MaxUint64 }
func (idle) LeadershipChanged(Leadership) {}
