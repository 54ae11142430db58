package partition

import (
	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/multiraft"
)

// returning tells whether the partition may have been down since this replica was opened. Then the
// replica shuts clients out when it becomes the leader (Options.StartClosed).
//
// That another replica leads proves nothing: it may be the first leader after the outage, and die
// before it has switched the role. So each leader settles the matter in its own term, with an entry
// that switches the role, or with one that repeats the history's id. Stores ignore the latter. In a
// new partition it is the entry that brings the id.
// Entries from before the outage don't count. Their terms are below that of the first leader that
// this replica met.
type returning struct {
	maybe bool
	met   uint64 // term of the first leader since the replica was opened, 0 if there was none
	// settled is the latest term with such an entry. At first it is the term of the last applied
	// entry, because whoever still leads in that term has served all the time.
	settled uint64
}

// applied looks for such an entry among those that were applied.
func (t *returning) applied(c *multiraft.Committed) {
	for i := range c.Entries {
		if e := &c.Entries[i]; t.maybe && e.Term > t.settled && settles(e) {
			t.settled = e.Term
		}
	}
	t.decide()
}

// lead takes note of a leader.
func (t *returning) lead(l *multiraft.Leadership) {
	if t.met == 0 && l.Leader != 0 {
		t.met = l.Term
	}
	t.decide()
}

func (t *returning) decide() {
	if t.met != 0 && t.settled >= t.met {
		t.maybe = false
	}
}

func settles(e *raftpb.Entry) bool {
	var ev event.Event
	if e.Type != raftpb.EntryNormal || len(e.Data) == 0 || event.Decode(e.Data, &ev) != nil || ev.Term != e.Term {
		return false
	}
	for i := range ev.Own {
		if kind := ev.Own[i].Kind; kind == event.OwnRole || kind == event.OwnHistory {
			return true
		}
	}
	return false
}
