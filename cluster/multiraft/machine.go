package multiraft

import "go.etcd.io/etcd/raft/v3/raftpb"

// Proposal is a proposed raft entry. Data must not change after TakeProposal returned it.
type Proposal struct {
	Data []byte
	// Term is the term in which the proposal was evaluated. In any other term it is dropped.
	Term uint64
	// Generation is the state machine's generation when it made the proposal. A state machine
	// begins a new generation after each Dropped. If a proposal of this or a later generation was
	// dropped before, this one is dropped too.
	Generation uint64
	// Owner is for the state machine's own use.
	Owner any
}

// Committed is a run of committed entries.
type Committed struct {
	Entries []raftpb.Entry
	// ConfStates maps the index of each configuration entry to the marshalled configuration that
	// applies from there on. It is nil if there are none.
	ConfStates map[uint64][]byte
}

// Leadership is a replica's view of who leads.
type Leadership struct {
	Term    uint64
	Leader  uint64 // raft id, 0 for none
	Leading bool
}

// StateMachine is the replicated state that a group drives. The loop calls all methods except
// Install, and they must return at once.
type StateMachine interface {
	// TakeProposal returns the next proposal and removes it from the state machine's queue. It
	// returns nil if there is none.
	TakeProposal() *Proposal
	// Assigned reports the index at which a proposal was appended. Another leader's entry may still
	// overwrite it.
	Assigned(p *Proposal, index uint64)
	// Dropped reports that a proposal will never take effect, nor will any later one of its
	// generation.
	Dropped(p *Proposal)
	// Committed hands over committed entries, in order and without gaps.
	Committed(c Committed)
	// Backlog returns the size in bytes of the entries that were handed over and not applied yet.
	// Above a limit the group takes no more entries.
	Backlog() int64
	// Applied returns the index of the last entry that was applied. Reads of the state find it from then
	// on. When it has grown, the state machine calls Group.Applied.
	Applied() uint64
	// LeadershipChanged reports a new term, leader or role.
	LeadershipChanged(l Leadership)
	// Snapshot returns a snapshot of this index or a later one. It returns
	// raft.ErrSnapshotTemporarilyUnavailable while one is being made.
	Snapshot(from uint64) (raftpb.Snapshot, error)
	// OpenSnapshot returns the folder with the files of the snapshot that Snapshot returned, for a
	// replica. The caller calls release after sending them.
	OpenSnapshot(index, to uint64) (dir string, release func(), err error)
	// IncomingDir names a folder that doesn't exist yet, for the files of an incoming snapshot.
	IncomingDir() (string, error)
	// Install replaces the state by the snapshot whose files are in dir. It runs in its own
	// goroutine, and no entries are handed over meanwhile. The state machine owns dir from this
	// point on. An error ends the node, except ErrStateLost: then the group must be removed.
	Install(snapshot raftpb.SnapshotMetadata, dir string) error
	// Installed reports that the log was reset to the installed snapshot.
	Installed()
}

// LogKeeper is a StateMachine that truncates its log with regard to followers.
type LogKeeper interface {
	// Acknowledged reports that a follower has the entries up to index.
	Acknowledged(follower, index uint64)
	// PrefersSnapshot reports whether a snapshot is quicker than the entries after index.
	PrefersSnapshot(index uint64) bool
}
