package resp

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/zankv/zankv/cluster/command"
)

// cancelLeft tells the leaders which of the forwarded lanes belong to clients that have left.
func (f *forwarder) cancelLeft() {
	f.mu.Lock()
	peers := slices.Collect(maps.Values(f.mu.peers))
	f.mu.Unlock()
	var left []*forwardedLane
	for _, p := range peers {
		p.mu.Lock()
		for _, fl := range p.mu.unanswered {
			if fl.lane.calls[0].Abandoned() && !fl.told {
				left = append(left, fl)
			}
		}
		p.mu.Unlock()
	}
	for _, fl := range left {
		fl.unblock(command.UnblockGone)
	}
}

// leftLanes has the ids of a stream's latest lanes whose clients have left. Ids grow, so later lanes need no lock.
type leftLanes struct {
	all     atomic.Bool // the stream has broken, so its sender may give up any lane
	highest atomic.Uint64
	mu      sync.Mutex
	ids     []uint64
}

func (k *leftLanes) add(id uint64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.ids = append(k.ids[max(len(k.ids)-maxServed, 0):], id)
	k.highest.Store(max(k.highest.Load(), id))
}

// remoteSender is the command.Sender of a forwarded lane.
type remoteSender struct {
	lanes *leftLanes
	id    uint64
}

func (s *remoteSender) Left() bool {
	if all := s.lanes.all.Load(); all || s.id > s.lanes.highest.Load() {
		return all
	}
	s.lanes.mu.Lock()
	defer s.lanes.mu.Unlock()
	return slices.Contains(s.lanes.ids, s.id)
}
