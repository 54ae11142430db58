package resp

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/zankv/zankv/cluster/command"
)

// cancelKilled tells the leaders which of the forwarded lanes belong to killed clients.
func (f *forwarder) cancelKilled() {
	f.mu.Lock()
	peers := slices.Collect(maps.Values(f.mu.peers))
	f.mu.Unlock()
	var killed []*flight
	for _, p := range peers {
		p.mu.Lock()
		for _, fl := range p.mu.flights {
			if fl.lane.calls[0].Abandoned() {
				killed = append(killed, fl)
			}
		}
		p.mu.Unlock()
	}
	for _, fl := range killed {
		fl.unblock(command.UnblockGone)
	}
}

// killedLanes has the ids of a stream's latest lanes whose clients were killed. Ids grow, so later lanes need no lock.
type killedLanes struct {
	highest atomic.Uint64
	mu      sync.Mutex
	ids     []uint64
}

func (k *killedLanes) add(id uint64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.ids = append(k.ids[max(len(k.ids)-maxServed, 0):], id)
	k.highest.Store(max(k.highest.Load(), id))
}

// remoteSender is the command.Sender of a forwarded lane.
type remoteSender struct {
	lanes *killedLanes
	id    uint64
}

func (s *remoteSender) Killed() bool {
	if s.id > s.lanes.highest.Load() {
		return false
	}
	s.lanes.mu.Lock()
	defer s.lanes.mu.Unlock()
	return slices.Contains(s.lanes.ids, s.id)
}
