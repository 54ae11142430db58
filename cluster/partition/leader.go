package partition

import (
	"github.com/zankv/zankv/cluster/command/script"
	"github.com/zankv/zankv/cluster/store"
)

// leader is what a replica knows only as the leader of one term. stopServing replaces it as a
// whole, so that nothing of one term is left in the next.
type leader struct {
	open      *batch // commands are evaluated into it
	offered   bool   // the raft loop may take the open batch
	nextGroup uint32 // of the next command's mutations in the open batch

	waiting     []*lane // in order of arrival
	spareLanes  []*lane // memory for waiting
	waitedFor   map[string]bool
	waitsForAll bool
	retry       bool // waiting lanes may be able to continue

	blocked blocked
	resumed []*lane // lanes that can continue after a wait
	offers  []offer // keys to offer to the commands that wait for them

	role      store.Role
	roleless  bool   // has no role yet, or must be closed: clients' writes wait until the configured one is applied
	settled   bool   // the other replicas know that the partition wasn't down (see returning)
	initial   *batch // brings the configured role, or tells them that
	absent    absences
	oldValues *bool                     // whether a consumer wants old values; nil if that has to be read
	scripts   map[string]*script.Script // the scripts that ran lately, by SHA-1
	libraries script.Libraries          // of functions; nil if they have to be read
}

func newLeader() *leader {
	return &leader{waitedFor: make(map[string]bool), scripts: make(map[string]*script.Script)}
}

// flights are the batches that aren't settled. They outlive a leadership: only the log tells what
// became of them.
type flights struct {
	batches []*batch // proposed, in order of index
	// count and bytes are those of all batches that are closed or taken.
	count, bytes int
	window       flightWindow
	// keys has the newest change of each key, in these batches and in the open one.
	keys       map[string]flightKey
	barrier    bool // a barrier is among them
	generation uint64
	groups     *batch                  // has the change of a consumer group of the feed
	moves      map[string]consumerMove // consumers whose new position isn't applied yet
}

// add counts a batch that nothing is added to any more.
func (f *flights) add(b *batch) {
	f.count++
	f.bytes += b.Bytes
}
