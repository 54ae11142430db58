package partition

import (
	"sync"

	"github.com/zankv/zankv/cdc/base/wakeup"
	"github.com/zankv/zankv/cluster/multiraft"
)

// assignment reports the index of a batch's entry.
type assignment struct {
	batch *batch
	index uint64
}

// arrivals are the messages that a replica's goroutine hasn't processed yet.
type arrivals struct {
	lanes      []*queuedLane
	assigned   []assignment
	dropped    []*multiraft.Proposal
	committed  []multiraft.Committed
	leadership []multiraft.Leadership
	calls      []func()
	unblocks   []unblock
}

func (a *arrivals) reset() {
	clear(a.lanes)
	clear(a.assigned)
	clear(a.dropped)
	clear(a.committed)
	clear(a.calls)
	clear(a.unblocks)
	a.unblocks = a.unblocks[:0]
	a.lanes, a.assigned, a.dropped = a.lanes[:0], a.assigned[:0], a.dropped[:0]
	a.committed, a.leadership, a.calls = a.committed[:0], a.leadership[:0], a.calls[:0]
}

// mailbox collects work from clients and the raft loop for a replica's goroutine. Its size is
// bounded: requests by limit, entries by multiraft's backlog rule, the rest by the number of
// batches in flight.
type mailbox struct {
	sync.Mutex
	arrivals
	requests int // unanswered requests, without those of blocked lanes
	limit    int
	closed   bool // no lane is accepted
	refusal  refusal
	wake     chan struct{}
}

func newMailbox(limit int) *mailbox {
	return &mailbox{limit: limit, wake: make(chan struct{}, 1)}
}

func (m *mailbox) poke() { wakeup.Send(m.wake) }

// addLane queues a lane. If it doesn't, problem is the error for the lane's requests, or "" if they
// should go elsewhere.
func (m *mailbox) addLane(l *queuedLane) (added bool, problem string) {
	m.Lock()
	switch {
	case m.closed || m.refusal == refuseReplaced:
	case m.refusal == refuseStuck:
		problem = hungText
	case m.requests+len(l.reqs) > m.limit:
		problem = busyText
	default:
		added = true
		m.lanes = append(m.lanes, l)
		m.requests += len(l.reqs)
	}
	m.Unlock()
	if added {
		m.poke()
	}
	return added, problem
}

// close returns the lanes that are still queued, and makes addLane refuse all later ones.
func (m *mailbox) close() []*queuedLane {
	m.Lock()
	defer m.Unlock()
	m.closed = true
	lanes := m.lanes
	m.lanes = nil
	return lanes
}

func (m *mailbox) call(f func()) {
	m.Lock()
	m.calls = append(m.calls, f)
	m.Unlock()
	m.poke()
}

// swap returns all arrivals, and uses the memory of spare for the next ones.
func (m *mailbox) swap(spare arrivals) arrivals {
	m.Lock()
	defer m.Unlock()
	work := m.arrivals
	m.arrivals = spare
	return work
}

// answered makes room for further requests in addLane.
func (m *mailbox) answered(requests int) {
	m.Lock()
	m.requests -= requests
	m.Unlock()
}
