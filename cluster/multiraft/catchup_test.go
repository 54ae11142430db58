package multiraft

import (
	"bytes"
	"sync"
	"testing"

	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cdc/base/testkit"
	"github.com/zankv/zankv/cluster/multiraft/transport"
)

// further is the state machine of an additional group, which the harness doesn't check.
type further struct{ *machine }

func (f further) LeadershipChanged(l Leadership) {
	defer f.lock()()
	f.mu.now = l
}

func (f further) Applied() uint64 { return f.applied() }

// addFurther adds a replica of an additional group to a host.
func (h *host) addFurther(id uint64) (*Group, further) {
	h.t.Helper()
	conf, nodes := h.c.conf()
	f := further{&machine{t: h.t, host: h, dir: h.t.TempDir()}}
	f.mu.applied = raftpb.SnapshotMetadata{Index: base.Index, Term: base.Term, ConfState: conf}
	f.mu.entries, f.mu.assigned = make(map[uint64]string), make(map[*Proposal]uint64)
	g, err := h.node.Load().Add(GroupConfig{
		ID: id, Replica: uint64(h.id), Nodes: nodes, Applied: base.Index, AppliedTerm: base.Term, ConfState: conf, Machine: f, Campaign: h.id == 1,
	})
	must(h.t, err)
	return g, f
}

// TestANodeThatReturnsIsSentBoundedParts checks that a node that was away receives everything that
// it lacks, and that the bytes on their way to it stay bounded over all groups.
func TestANodeThatReturnsIsSentBoundedParts(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		const (
			groups, entries = 8, 100
			size, most      = 32 << 10, 1 << 20
			firstGroup      = 100
			// One entry of each group may exceed the window, and raft may repeat entries that are still
			// on their way.
			bound, total = 2*most + groups*size, groups * entries * size
		)
		c := newClusterWith(t, 3, func(o *Options) { o.MaxCatchUp = most })
		leader, away := c.hosts[0], c.hosts[2]
		c.confirmed()
		var led [groups]*Group
		var machines [groups]further
		for i := range uint64(groups) {
			for _, h := range c.hosts[1:] {
				h.addFurther(firstGroup + i)
			}
			led[i], machines[i] = leader.addFurther(firstGroup + i)
		}
		for i := range machines {
			testkit.Eventually(t, "the first host leads", func() bool {
				return machines[i].leadership().Leading && machines[i].applied() > base.Index
			})
		}
		c.isolate(away, true)
		for i, m := range machines {
			m.mu.Lock()
			for range entries {
				m.mu.queue = append(m.mu.queue, &Proposal{Data: bytes.Repeat([]byte{byte(i)}, size), Term: m.mu.now.Term})
			}
			m.mu.Unlock()
			led[i].Wake()
		}
		for i := range machines {
			testkit.Eventually(t, "it is committed", func() bool {
				return machines[i].applied() >= base.Index+1+entries
			})
		}

		var sent struct {
			sync.Mutex
			// The run of entries being sent, by group: (after, last].
			after, last [groups]uint64
			peak        uint64
		}
		c.see(func(from, to transport.NodeID, m *raftpb.Message) {
			if from != leader.id || to != away.id || m.Type != raftpb.MsgApp || len(m.Entries) == 0 || len(m.Entries[0].Data) != size {
				return
			}
			sent.Lock()
			defer sent.Unlock()
			group := m.Entries[0].Data[0]
			if m.Index != sent.last[group] { // raft starts a new run
				sent.after[group] = m.Index
			}
			sent.last[group] = m.Entries[len(m.Entries)-1].Index
			open := uint64(0)
			for i, last := range sent.last {
				if has := max(sent.after[i], away.log.Group(firstGroup+uint64(i)).LastIndex()); last > has {
					open += (last - has) * size
				}
			}
			sent.peak = max(sent.peak, open)
		})
		c.isolate(away, false)
		for i := range machines {
			testkit.Eventually(t, "the host that was away has it all", func() bool {
				return away.log.Group(firstGroup+uint64(i)).LastIndex() >= base.Index+1+entries
			})
		}
		c.see(nil)
		if sent.peak > bound || sent.peak == 0 {
			t.Errorf("up to %d of %d bytes were on their way at once, want at most %d", sent.peak, total, bound)
		}
		testkit.Eventually(t, "nothing is counted as on its way", func() (none bool) {
			must(t, leader.node.Load().wait(func() error {
				none = leader.node.Load().window(away.id).bytes == 0
				return nil
			}))
			return none
		})
	})
}
