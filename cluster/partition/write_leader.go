package partition

import (
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/store"
)

// leader decides when requests are evaluated, and keeps those that wait.
type leader struct {
	*wiring
	applier   *applier
	flights   *flights
	proposer  *proposer
	evaluator *evaluator
	replies   *replies
	returning *returning
	misses    missLoader
	recalled  recalled

	reading chan struct{}                 // holds a token while a collection is read ahead: one at a time
	settle  func(*batch, command.Outcome) // Replica.settle, for the batch that holds the keys meanwhile

	tenure
}

// tenure is the state of a leader in one term. resign replaces it as a whole, so that nothing of one
// term is left in the next.
type tenure struct {
	waiting     []*queuedLane // in order of arrival
	spareLanes  []*queuedLane // memory for waiting
	waitedFor   map[string]bool
	waitsForAll bool
	retry       bool // waiting lanes may be able to continue
	turns       scriptTurns

	blocked blocked
	resumed []*queuedLane // lanes that can continue after a wait
	offers  []offer       // keys to offer to the commands that wait for them

	role     store.Role
	roleless bool     // has no role yet, or must be closed: clients' writes wait until the configured one is applied
	home     HomeRole // as of the last readRole
	settled  bool     // the other replicas know that the partition wasn't down (see returning)
	initial  *batch   // brings the configured role, or tells them that

	fence FenceState // as of the last readFence
}

func newTenure() tenure { return tenure{waitedFor: make(map[string]bool)} }

// resign ends all requests that wait, and forgets the term. The replies to blocked commands say that
// they took no effect.
func (ld *leader) resign() {
	was := ld.tenure
	ld.tenure = newTenure()
	ld.replies.failLanes(was.waiting)
	for _, w := range was.blocked.waits {
		ld.again(w)
		ld.replies.failLanes([]*queuedLane{w.lane})
	}
	ld.replies.failLanes(was.resumed)
}
