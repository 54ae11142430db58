package multiraft

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"

	"go.etcd.io/etcd/raft/v3"
	"go.etcd.io/etcd/raft/v3/quorum"
	"go.etcd.io/etcd/raft/v3/raftpb"

	"github.com/zankv/zankv/cluster/multiraft/transport"
	"github.com/zankv/zankv/wal"
)

// GroupConfig describes one replica of one group.
type GroupConfig struct {
	ID      uint64
	Replica uint64 // this replica's raft id
	// Nodes is the node of each replica, voters and learners, as far as it is known. SetNodes
	// replaces it.
	Nodes map[uint64]transport.NodeID
	// Applied, AppliedTerm and ConfState describe the content of the state machine.
	Applied, AppliedTerm uint64
	ConfState            raftpb.ConfState
	Machine              StateMachine
	// Campaign makes the replica campaign at once. It is set for the preferred leader of a new
	// group. A replica that has voted or followed before ignores it, unless it is alone, because it
	// may have promised a leader not to campaign (lease.go). Clients may wait for a new group, so
	// the campaign is repeated with each tick until a quorum has answered.
	Campaign bool
	// Start is Applied if the state machine is at the index where all replicas of the group begin, and that isn't
	// the usual one.
	Start uint64
	// NeverVotes reports whether a replica only learns for ever. nil means that none does. What
	// such a replica knows or lacks never matters to the others.
	NeverVotes func(replica uint64) bool
	// Unsynced is the namespace's optimizedfsync: entries are written, but acknowledged before they
	// are synced.
	Unsynced bool
	// Recovery makes the replica the only one of its group. Replica must be above all ids that the
	// group has used, and Nodes must name no other replica.
	Recovery *Recovery
	// Stateless says that the state machine has lost its content (stateless.go). Applied, AppliedTerm
	// and ConfState must be zero.
	Stateless bool
	// OnDiverged is called if the state machine has applied entries that the leader lacks (diverge.go). The
	// replica then takes no part until it is removed. It may be nil.
	OnDiverged func(reason error)
}

// Group is one replica of one group on this node.
type Group struct {
	node  *Node
	cfg   GroupConfig
	raft  *raft.RawNode
	log   *wal.Group
	lease lease

	// Only the loop uses the fields below, except the atomic ones.
	known      Leadership
	voters     quorum.JointConfig // refreshed when the configuration changes
	unassigned []*Proposal        // in raft's log, but Assigned wasn't called yet
	generation uint64             // proposals of older generations are dropped
	turn       turn
	resigned   resignation
	rest       rest
	replay     replay
	voteGrace  int64 // no vote is granted before this time of the Node's clock
	asked      bool  // askIfGivenUp has asked once
	reads      readIndexes
	held       *raft.Ready // the Ready that waits for its snapshot to be installed
	installing sync.WaitGroup
	incoming   string // folder of the snapshot that raft was given last
	ready      raft.Ready
	handed     uint64 // the last entry that the state machine has got
	settled    uint64 // entries up to here are committed, and written to the log
	diverged   bool
	inRound    bool
	removed    bool
	rejoin     *rejoin // nil unless history was lost
	ledUntil   int     // a tick; see GroupState.Led
	placed     bool    // SetNodes was called
	givenUp    bool    // the group goes on without this replica
	// sending is the follower that raft reads the log for, or everyone. It is 0 while raft isn't
	// sending.
	sending uint64
	arrears map[uint64]*catchUpShare
	members members
	changes changes
	handing *handover // a transfer that somebody waits for
	// announcements tell the followers what is committed.
	announcements announcements
	// leaderCommit is the highest commit index that a leader has told. A heartbeat's Commit names only
	// what this replica has, so the leader's own index travels in its Index, which raft ignores.
	// Otherwise a replica that waits for a snapshot would take itself to be up to date.
	leaderCommit uint64
	starvation   starvation
	// durable holds the replicas' durable indexes during the node's write with the number durableIn.
	durable   durable
	durableIn uint64

	reported    atomic.Uint64
	quorumSpace atomic.Uint32 // a Space
	rejoining   atomic.Bool
	wantsState  atomic.Bool // see AskForState
	member      atomic.Bool // this replica is in the configuration that it has applied
}

var discard = &raft.DefaultLogger{Logger: slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)}

func newGroup(n *Node, cfg GroupConfig) (*Group, error) {
	if cfg.Stateless {
		cfg.Applied, cfg.AppliedTerm = lastCommitted(n.opts.Log.Group(cfg.ID))
	}
	g := &Group{node: n, cfg: cfg, log: n.opts.Log.Group(cfg.ID), arrears: make(map[uint64]*catchUpShare)}
	g.lease.clock, g.lease.duration = n.clock, leaseDuration(n.opts.Tick, n.opts.ElectionTicks)
	g.lease.acks, g.lease.pending = make(map[uint64]int64), make(map[uint64]bool)
	if n.doubtsLog() || !raft.IsEmptyHardState(g.log.HardState()) {
		g.voteGrace = n.clock.now() + int64(n.opts.Tick)*int64(n.opts.ElectionTicks)
	}
	if err := g.alignLog(); err != nil {
		return nil, err
	}
	if cfg.Recovery != nil {
		if err := g.recover(cfg.Recovery); err != nil {
			return nil, err
		}
	}
	if err := g.startRaft(); err != nil {
		return nil, err
	}
	g.noteConf(cfg.Applied)
	if n.doubtsLog() {
		g.beginRejoin()
	}
	return g, nil
}

// startRaft starts raft on the log, from the applied position in the configuration.
func (g *Group) startRaft() error {
	n, cfg := g.node, &g.cfg
	r, err := raft.NewRawNode(&raft.Config{
		ID:                        cfg.Replica,
		ElectionTick:              n.opts.ElectionTicks,
		HeartbeatTick:             n.opts.HeartbeatTicks,
		Storage:                   &storage{group: g, log: g.log, confState: cfg.ConfState, applied: cfg.Applied, machine: cfg.Machine},
		Applied:                   cfg.Applied,
		MaxSizePerMsg:             messageBytes,
		MaxCommittedSizePerReady:  committedBytes,
		MaxInflightMsgs:           64,
		CheckQuorum:               true,
		PreVote:                   true,
		ReadOnlyOption:            raft.ReadOnlySafe,
		DisableProposalForwarding: true,
		Logger:                    discard,
	})
	if err != nil {
		return fmt.Errorf("multiraft: group %d: %w", cfg.ID, err)
	}
	g.raft, g.handed, g.durable = r, cfg.Applied, durable{}
	g.reported.Store(cfg.Applied)
	g.settled, g.replay = r.BasicStatus().Commit, replay{lastChange: g.log.LastIndex()}
	return nil
}

// alignLog makes the log continue from the position that the state machine has applied. It resets
// the log in two cases:
//
//   - A crash came between the installation of a snapshot and the reset of the log. The log then
//     ends before the snapshot, or has entries there that were never committed.
//   - The group is new, and its state machine starts at the base that all replicas share.
//
// Two other cases are errors. If the state ends before the log begins, the state was lost. The log
// may hold entries and votes that this replica promised to keep, so it must not be reset. If the
// state has applied entries and the log has no hard state, the log was lost, because every replica
// that has applied or installed anything has a hard state.
//
// A replica that rejoins has no promises to keep, so its log is reset in these two cases as well.
func (g *Group) alignLog() error {
	if term, err := g.log.Term(g.cfg.Applied); err == nil && term == g.cfg.AppliedTerm {
		return nil
	}
	hard := g.log.HardState()
	switch first := g.log.FirstIndex(); {
	case g.node.doubtsLog():
	case g.cfg.Applied+1 < first:
		return fmt.Errorf("multiraft: group %d: %w: it holds %d-%d, and the log continues with %d",
			g.cfg.ID, ErrStateLost, g.cfg.AppliedTerm, g.cfg.Applied, first)
	case g.cfg.Applied > max(firstIndex, g.cfg.Start) && raft.IsEmptyHardState(hard):
		return fmt.Errorf("multiraft: group %d: %w: its state holds %d-%d, and the node's log has nothing of the group",
			g.cfg.ID, ErrLogLost, g.cfg.AppliedTerm, g.cfg.Applied)
	}
	hard.Term = max(hard.Term, g.cfg.AppliedTerm)
	hard.Commit = g.cfg.Applied
	err := g.node.opts.Log.Append([]wal.Update{{
		Group: g.cfg.ID, HardState: hard, MustSync: true,
		Snapshot: &wal.Base{Index: g.cfg.Applied, Term: g.cfg.AppliedTerm},
	}})
	if err != nil {
		return fmt.Errorf("multiraft: group %d: reset the log to %d-%d: %w", g.cfg.ID, g.cfg.AppliedTerm, g.cfg.Applied, err)
	}
	return nil
}

// inGrace reports whether the replica may still owe a leader a promise that it has forgotten.
func (g *Group) inGrace() bool { return g.node.clock.now() < g.voteGrace }

// LeaseValid reports whether this replica, as leader of the term, may serve reads from its own
// state at this moment. The state must have applied an entry of that term.
func (g *Group) LeaseValid(term uint64) bool { return g.lease.valid(term) }

// Wake tells the loop that the state machine has a proposal ready.
func (g *Group) Wake() { g.node.touch(g) }

// tick advances raft's clock by one tick. A leader that is the only voter needs no answers to
// heartbeats, so tick renews its lease. If such a replica has lost history, its clock stands still:
// raft would make it leader at once.
func (g *Group) tick() {
	if g.held != nil || g.rejoin != nil && g.members.alone || g.givenUp || g.diverged {
		return
	}
	g.askIfGivenUp()
	g.tickRaft()
	g.takeTurn()
	if g.rejoin != nil {
		g.askTerms()
	}
	if !g.known.Leading {
		g.leaveOffice()
		return
	}
	g.changes.tick(g.raft.BasicStatus().Commit)
	g.tend()
}

// tend does what a leader has to do at each tick, at rest or not.
func (g *Group) tend() {
	g.noteSpace()
	if g.members.alone {
		g.lease.extend(g.known.Term, g.cfg.Replica, g.voters)
	}
}

// step gives raft one message from another node.
func (g *Group) step(m raftpb.Message, dir string) {
	if m.Type == givenUpMessage {
		g.giveUp()
	}
	if g.givenUp || g.diverged || g.cfg.Stateless && m.Type == raftpb.MsgSnap || g.held == nil && !g.admitsAgreeing(&m) {
		if dir != "" {
			g.discardDir(dir)
		}
		return
	}
	if g.held != nil && m.Type != raftpb.MsgSnap || !g.admits(&m) {
		return
	}
	if m.Type == raftpb.MsgSnap {
		g.stepSnapshot(m, dir)
		return
	}
	if m.Type == raftpb.MsgHeartbeatResp {
		g.noteAnswer(&m)
	}
	if m.Type == raftpb.MsgHeartbeat && m.Commit > g.log.LastIndex() && g.rejoin == nil {
		// The leader knows of acknowledged entries that this log lacks. Raft would panic and take
		// down all groups of the node.
		g.node.lostHistory(fmt.Sprintf("the leader of group %d has entry %d as acknowledged, the log ends with %d", g.cfg.ID, m.Commit, g.log.LastIndex()))
	}
	if g.rejoin != nil && !g.admitsRejoining(&m) {
		return
	}
	g.heard(&m)
	if g.cfg.Stateless && !g.admitsStateless(&m) {
		return
	}
	// Raft returns errors for messages that it ignores (unknown peers, old terms). Nobody needs
	// them.
	switch m.Type {
	case raftpb.MsgAppResp, raftpb.MsgHeartbeatResp:
		if m.Type == raftpb.MsgAppResp {
			g.acknowledged(&m)
		}
		g.sendingTo(m.From, func() { _ = g.raft.Step(m) })
		g.maybeChanged()
	case raftpb.MsgApp:
		g.announcements.received(&m)
		_ = g.raft.Step(m)
	default:
		_ = g.raft.Step(m)
	}
}

// admits reports whether a message may reach raft. It refuses votes to replicas that were removed,
// votes during the grace period after a restart, votes to or from nodes that haven't confirmed this
// node's log, the request to take over while this node is unfit, and entries while the state machine's
// backlog is too large or the disk is full.
func (g *Group) admits(m *raftpb.Message) bool {
	switch m.Type {
	case raftpb.MsgVote, raftpb.MsgPreVote:
		const campaignTransfer = "CampaignTransfer" // raft's constant, from raft.go
		return !g.members.gone[m.From] && g.node.confirmed(g.cfg.Nodes[m.From]) &&
			(!g.inGrace() || string(m.Context) == campaignTransfer)
	case raftpb.MsgVoteResp, raftpb.MsgPreVoteResp:
		return m.Reject || g.node.confirmed(g.cfg.Nodes[m.From])
	case raftpb.MsgTimeoutNow:
		return !g.passedOver(g.cfg.Replica)
	case raftpb.MsgApp:
		return g.cfg.Machine.Backlog() < g.node.opts.mostBacklog() && g.node.takesEntries(m.Entries)
	}
	return true
}

func (g *Group) stepSnapshot(m raftpb.Message, dir string) {
	if g.held != nil || g.incoming != "" || g.cfg.Machine.Backlog() > 0 && m.Snapshot.Metadata.Index <= g.raft.BasicStatus().Commit {
		g.discardDir(dir)
		return
	}
	g.incoming = dir
	g.heard(&m)
	_ = g.raft.Step(m)
}

func (g *Group) discardDir(dir string) {
	g.node.tasks.Go(func() {
		if err := os.RemoveAll(dir); err != nil {
			g.node.opts.Logger.Warn("can't remove a snapshot that isn't needed", "dir", dir, "error", err)
		}
	})
}

// noteLeadership tells the state machine when the term, the leader or this replica's role has
// changed.
func (g *Group) noteLeadership() {
	status := g.raft.BasicStatus()
	now := Leadership{Term: status.Term, Leader: status.Lead, Leading: status.RaftState == raft.StateLeader}
	if now.Leading && !g.member.Load() {
		now.Leader, now.Leading = raft.None, false // see leaveOffice
	}
	if g.lease.blocked && status.LeadTransferee == raft.None {
		g.lease.unblock()
	}
	g.noteHandover(now, status.LeadTransferee)
	if now == g.known {
		return
	}
	if now.Term != g.known.Term || now.Leading != g.known.Leading {
		g.lease.drop()
		g.reads.fail()
		g.freeWindows()
		g.announcements.forget()
		g.changes.begin(g.log.LastIndex())
	}
	g.known = now
	g.cfg.Machine.LeadershipChanged(now)
}

// collect gets the next Ready from raft and queues the messages that may leave before the sync. It
// returns false if the round has nothing more to do for this group.
func (g *Group) collect() bool {
	if g.held != nil || !g.raft.HasReady() {
		return false
	}
	g.replay.waits = false
	if g.ready = g.raft.Ready(); changesConf(g.ready.Entries) {
		g.replay.lastChange = g.ready.Entries[len(g.ready.Entries)-1].Index
	}
	g.noteLeadership()
	// This comes before dropUnassigned. An entry that is about to be written may still be committed,
	// and a client would repeat a dropped one.
	g.assign(g.ready.Entries)
	if !g.known.Leading {
		g.dropUnassigned()
	}
	if !raft.IsEmptySnap(g.ready.Snapshot) {
		held := g.ready
		g.held = &held
		g.install()
		return false
	}
	if g.incoming != "" { // raft ignored the snapshot
		g.discardDir(g.incoming)
		g.incoming = ""
	}
	g.sendMessages(sendFirst)
	g.commitBeforeSync()
	return true
}

// update returns the entries and the hard state to write in this round. A new commit index alone
// isn't written: after a restart the replica learns it from the leader, and everything that its
// state machine has applied counts as committed (storage.InitialState). The exception are changes of
// the configuration: members.go has the reason.
func (g *Group) update() (wal.Update, bool) {
	rd := &g.ready
	if changesConf(rd.Entries) || changesConf(rd.CommittedEntries) {
		return wal.Update{Group: g.cfg.ID, HardState: g.raft.BasicStatus().HardState, Entries: rd.Entries, MustSync: true}, true
	}
	voted := g.votesChanged(rd.HardState)
	if len(rd.Entries) == 0 && !voted {
		return wal.Update{}, false
	}
	// Even an unsynced group syncs its vote. A second vote after a crash could elect two leaders.
	sync := voted || len(rd.Entries) > 0 && !g.cfg.Unsynced
	return wal.Update{Group: g.cfg.ID, HardState: rd.HardState, Entries: rd.Entries, MustSync: sync}, true
}

func (g *Group) votesChanged(h raftpb.HardState) bool {
	if raft.IsEmptyHardState(h) {
		return false
	}
	old := g.log.HardState()
	return h.Term != old.Term || h.Vote != old.Vote
}

// finish does the part of the Ready that has to wait for the sync.
func (g *Group) finish() {
	g.sendMessages(sendLast)
	g.announcements.needless = g.announcements.needless[:0]
	g.reads.ready(g.ready.ReadStates, g.node.clock)
	g.hand(g.ready.CommittedEntries)
	g.settled = max(g.settled, g.ready.Commit)
	g.raft.Advance(g.ready)
	g.ready = raft.Ready{}
	g.resumeCampaign()
	if g.rejoin != nil {
		g.maybeRejoined()
	}
}

// install installs a snapshot outside the loop. The held Ready continues when it is done.
func (g *Group) install() {
	meta, dir := g.held.Snapshot.Metadata, g.incoming
	g.incoming = ""
	if dir == "" {
		g.node.fail(fmt.Errorf("multiraft: group %d: snapshot %d-%d: %w", g.cfg.ID, meta.Term, meta.Index, errNoFiles))
		return
	}
	g.installing.Add(1)
	g.node.tasks.Go(func() {
		defer g.installing.Done()
		err := g.cfg.Machine.Install(meta, dir)
		g.node.do(g, func() { // doesn't run if the group was removed meanwhile
			if errors.Is(err, ErrStateLost) { // the Ready stays held until the group is removed
				return
			}
			if err != nil {
				g.node.fail(fmt.Errorf("multiraft: group %d: install snapshot %d-%d: %w", g.cfg.ID, meta.Term, meta.Index, err))
				return
			}
			g.installed()
		})
	})
}

var errNoFiles = errors.New("a snapshot message came without its files")

// A replica doesn't start if either its state or its log was lost. See stateless.go and rejoin.go.
var (
	ErrStateLost = errors.New("the state was lost")
	ErrLogLost   = errors.New("the log was lost")
)

// firstIndex is the applied index of a new group's state.
const firstIndex = 1

// installed resets the log to the snapshot, which is durable in the state machine by this point.
func (g *Group) installed() {
	g.ready, g.held = *g.held, nil
	meta := g.ready.Snapshot.Metadata
	err := g.node.opts.Log.Append([]wal.Update{{
		Group: g.cfg.ID, HardState: g.ready.HardState, Entries: g.ready.Entries, MustSync: true,
		Snapshot: &wal.Base{Index: meta.Index, Term: meta.Term},
	}})
	if err != nil {
		g.node.fail(err)
		return
	}
	g.handed = meta.Index
	g.reported.Store(meta.Index)
	g.noteConf(meta.Index)
	g.cfg.Machine.Installed()
	g.finish()
}
