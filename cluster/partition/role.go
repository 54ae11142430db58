package partition

import (
	"context"

	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/partition/primacy"
	"github.com/zankv/zankv/cluster/store"
)

// switchRole has the flags of a switch. It isn't a write, because it may come before the first role.
var switchRole = &command.Spec{Name: "role", Flags: command.Barrier}

// HomeRole is the role of the namespace that a database belongs to.
type HomeRole uint8

// The roles of a home. HomeUnswitched leaves the role to Options.SyncerOnly, as the home itself does.
const (
	HomeUnknown HomeRole = iota
	HomeUnswitched
	HomeOpen
	HomeClosed
)

// NoteHomeRole tells the replica that Options.HomeRole has its result.
func (r *Replica) NoteHomeRole() { r.box.call(r.lead.giveRole) }

// LeaderRole returns the partition's current role, after confirming that this replica leads. If the
// partition is about to get a role, it waits for that. Errors are those of Switch.Serve.
func (r *Replica) LeaderRole(ctx context.Context) (store.Role, error) {
	s, err := r.Switch().Serve(ctx, primacy.Request{})
	return s.Role, err
}

// Role returns the role as applied by this replica, or false if the replica is closed. Any
// goroutine may call it.
func (a *applier) Role() (role store.Role, ok bool) {
	err := a.read(func(s *store.Store) (err error) {
		role, err = s.Role()
		return err
	})
	return role, err == nil
}

// mayOpen returns an error if the partition must stay closed for clients.
func (ld *leader) mayOpen() error {
	mark, err := ld.applier.store.ImportMark()
	if mark.Active() {
		return ImportRefusal("an import from Redis is under way: end it with zankv-cdc import --cutover or --abort")
	}
	return err
}

// settleRole updates the leader's copy of the role when a switch is applied.
func (ld *leader) settleRole(b *batch, outcome command.Outcome) {
	if ld.initial == b {
		ld.initial = nil
		ld.settled = outcome == command.Answered
	}
	if b.role == nil || outcome != command.Answered {
		return
	}
	ld.returning.maybe = false
	if err := ld.readRole(); err != nil {
		ld.opts.Fatal(err)
		return
	}
	*b.role = ld.role
	if ld.role.SyncerOnly {
		ld.endWaits()
	}
}

func (ld *leader) readRole() (err error) {
	ld.role, err = ld.applier.store.Role()
	if ld.home = HomeUnswitched; ld.opts.HomeRole != nil {
		ld.home = ld.opts.HomeRole()
	}
	first := ld.role.Since.IsZero() && (ld.opts.SyncerOnly || ld.home != HomeUnswitched)
	ld.roleless = first || ld.returning.maybe && !ld.role.SyncerOnly
	return err
}

// inherits reports whether a database's partition has yet to get its first role. A switch waits until
// then. Otherwise the home's earlier role could be proposed behind it.
func (ld *leader) inherits() bool {
	return ld.roleless && ld.opts.HomeRole != nil && ld.role.Since.IsZero()
}

// awaitsHome reports whether the first role depends on a home's role that is still unknown.
func (ld *leader) awaitsHome() bool {
	if !ld.inherits() || ld.returning.maybe || ld.home != HomeUnknown {
		return false
	}
	if ld.opts.HomeRole() == HomeUnknown {
		return true
	}
	if err := ld.readRole(); err != nil {
		ld.opts.Fatal(err)
		return true
	}
	ld.retry = true
	return false
}

// giveRole proposes the first role for a partition that never had a switch, and closes one that was
// down. It needs no barrier, because no write is admitted before the role is applied. If the partition
// wasn't down, giveRole tells that to the other replicas. A dropped proposal is repeated.
func (ld *leader) giveRole() {
	if !ld.servingNow() || ld.awaitsHome() {
		return
	}
	continues := ld.opts.StartClosed && !ld.returning.maybe && !ld.settled
	if !ld.roleless && !continues || ld.initial != nil {
		return
	}
	ld.proposer.takeBackOffer()
	b := ld.evaluator.openBatch()
	if ld.roleless {
		ld.putFirstRole(b)
		b.role = new(store.Role)
	} else {
		state := ld.applier.store.State()
		b.Put(store.HistoryChange(state.History, state.Born))
	}
	ld.initial = b
	ld.proposer.offerBatch()
}

// putFirstRole adds the role of giveRole to a batch. A database also takes the order of its namespace.
func (ld *leader) putFirstRole(b *batch) {
	closed := ld.returning.maybe || ld.home != HomeOpen
	if !ld.inherits() || ld.opts.HomeOrder == nil || ld.opts.HomeOrder().Revision == 0 {
		b.Put(store.RoleChange(closed))
		return
	}
	first := primacy.Partition{}.Follow(ld.opts.HomeOrder(), ld.applier.store.State().LastEvent)
	first.Switched, first.Closed = true, closed
	putSwitch(b, new(primacy.Holder), &primacy.Holder{Role: first})
}

// refuseClient refuses a client's write while only the syncer may write. The refusal is answered
// like a read, so that only the leader gives it.
func (ld *leader) refuseClient(l *queuedLane, req *command.Request) {
	req.Reply.Rewind(0)
	req.Published = nil // the client will repeat the script at the primary
	req.Reply.Error(command.ErrSyncerOnly)
	ld.answerRead(l, req)
}

// endWaits runs all blocked commands again. They are writes, so they are refused.
func (ld *leader) endWaits() {
	for _, w := range ld.blocked.waits {
		ld.again(w)
		ld.resumed = append(ld.resumed, w.lane)
	}
}
