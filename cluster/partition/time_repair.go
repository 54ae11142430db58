package partition

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/multiraft"
	"github.com/zankv/zankv/cluster/store"
)

// A partition judges expiry by the highest wall clock that a leader has logged (store.State.Wall), so
// that an expired key stays expired when a leader with a slower clock takes over. After a write under a
// clock that was ahead, that time stands still until the real one has caught up. RepairTime sets it
// back, in three steps. Each can be interrupted and repeated, on any leader.
//
//  1. Keys and fields that have expired under the wrong time are removed. Clients have seen them gone,
//     so they must not come back: a DEL of such a key has written nothing. The expirer removes them
//     anyway, and the feed shows it. A partition that replicates keeps them instead. Removals aren't
//     sent to other clusters, where the keys have lived on, so only their return makes the clusters equal.
//  2. One entry sets the time back, on all replicas at the same position. It is a barrier, so nothing
//     that was evaluated under the wrong time is applied after it.
//  3. Deadlines that were set under the wrong time move by the same amount, with ordinary writes. Their
//     versions tell them from the others. A moved deadline has a newer version, so it moves only once.
//
// The clock of versions stays ahead. Conflict rules, floors, watermarks and the feed's readers rely on
// its order, and other clusters may have seen it.

const (
	// AheadLimit is how far a partition's time may be ahead of its leader's without being wrong. The
	// clocks of two nodes may differ a little.
	AheadLimit = 5 * time.Second
	// aheadSlack is more than a clock of versions that is ahead can advance: it counts a nanosecond for
	// each change.
	aheadSlack = time.Minute
	// deadlinesAtOnce bounds the deadlines that one entry moves.
	deadlinesAtOnce = 256
)

// ErrOldFormat means that the namespace's events are written in a format without repairs of the time.
var ErrOldFormat = errors.New("the repair needs the newest formats: run `placedriver ctl upgrade formats`")

var (
	errExpiredLeft = errors.New("keys that have expired are still being removed")
	errAheadAgain  = errors.New("the time has run ahead again")
)

// TimeStatus says whether a partition needs RepairTime.
type TimeStatus struct {
	// Ahead is how far the time for expiry is ahead of this node's, or 0 if that is within AheadLimit.
	// VersionsAhead is the same for the clock of versions, which no repair changes.
	Ahead, VersionsAhead time.Duration
	// Moving says that a repair has yet to move deadlines.
	Moving bool
}

// timeRepair is the state of the last repair. Any goroutine may use it.
type timeRepair struct {
	last     atomic.Pointer[store.SetBack] // as applied; valid while this replica serves
	progress atomic.Pointer[moveProgress]
}

// moveProgress is the cursor up to which the deadlines of a repair are moved.
type moveProgress struct {
	of     store.SetBack
	cursor []byte
}

// Now returns the node's time, by which writes are stamped.
func (w *wiring) Now() time.Time { return w.opts.Wall.Now() }

// TimeStatus returns the state of the partition's time. It is zero unless this replica leads.
func (r *Replica) TimeStatus() (s TimeStatus) {
	if !r.Leading() {
		return s
	}
	state, _ := r.State()
	now := r.Now()
	return TimeStatus{
		Ahead: aheadOf(time.UnixMilli(state.Wall), now), VersionsAhead: aheadOf(time.Unix(0, state.Clock), now),
		Moving: r.repair.last.Load().Moving,
	}
}

func aheadOf(t, now time.Time) time.Duration {
	if ahead := t.Sub(now); ahead > AheadLimit {
		return ahead
	}
	return 0
}

// TimeRepair is the result of RepairTime.
type TimeRepair struct {
	// SetBack is by how much this call has set the time back. Moved counts the deadlines that it moved.
	SetBack time.Duration
	Moved   int
	// Returned says that keys or fields which had expired under the wrong time may be back.
	Returned bool
	// Complete is false if there is more to do.
	Complete bool
}

// RepairTime sets the partition's time back to this node's if it is ahead. With keepDeadlines it moves
// no deadline, and ends an earlier repair that still has some to move. It stops early after about the
// given time, and another call continues. Errors are ErrOldFormat, ErrNotLeader, ErrUnknownOutcome and
// ErrClosed.
func (r *Replica) RepairTime(ctx context.Context, keepDeadlines bool, within time.Duration) (done TimeRepair, err error) {
	for began := time.Now(); !done.Complete && time.Since(began) < within; {
		err = r.setBack(ctx, keepDeadlines, &done)
		for err == nil && !done.Complete && time.Since(began) < within {
			err = r.moveDeadlines(ctx, keepDeadlines, &done)
		}
		if errors.Is(err, errExpiredLeft) || errors.Is(err, errAheadAgain) {
			select {
			case <-ctx.Done():
			case <-time.After(housekeeping / 2):
			}
			err = ctx.Err()
		}
		if err != nil {
			return done, fmt.Errorf("partition %s: repair of the time: %w", r.name, err)
		}
	}
	return done, nil
}

// setBack carries out the second step, if the time is ahead and the first step is done.
func (r *Replica) setBack(ctx context.Context, keepDeadlines bool, done *TimeRepair) error {
	var change store.SetBack
	var returns bool
	ld := &r.lead
	err := r.runTask(ctx, &task{spec: barrierTask, run: func(l *queuedLane, req *command.Request) {
		b, now := ld.evaluator.openBatch(), r.Now()
		if aheadOf(time.UnixMilli(b.ev.Wall), now) == 0 {
			ld.refuseTask(l, req, nil)
			return
		}
		expired, _, err := r.store.Deadlines(now.UnixMilli(), b.ev.Wall, nil, 1)
		if returns = len(expired) > 0; returns && !r.peers.Replicates() {
			err = errExpiredLeft
		}
		if r.settings.Load().EventFormat < event.SetBackFormat {
			err = ErrOldFormat
		}
		if err = errors.Join(err, r.spaceError()); err != nil {
			ld.refuseTask(l, req, err)
			return
		}
		change = store.SetBack{From: b.ev.Wall, To: now.UnixMilli(), After: now.UnixNano(), Until: b.ev.Time}
		// Versions just above an earlier repair's are ahead, but their deadlines are right.
		change.After = max(change.After, r.repair.last.Load().Until+int64(aheadSlack))
		change.Moving = !keepDeadlines
		b.ev.Wall = change.To
		ld.proposeSetBack(l, req, b, change)
	}})
	if err == nil && change.To != 0 {
		done.SetBack, done.Returned = time.Duration(change.From-change.To)*time.Millisecond, returns
	}
	return err
}

func (ld *leader) proposeSetBack(l *queuedLane, req *command.Request, b *batch, change store.SetBack) {
	b.ev.Format, b.setBack = event.SetBackFormat, &change
	b.Put(change.Change())
	ld.proposer.answerWithBatch(l, req, b)
}

// settleSetBack lets the leader follow a repair's entry that was applied.
func (r *Replica) settleSetBack(b *batch, outcome command.Outcome) {
	if b.setBack != nil && outcome == command.Answered {
		r.repair.last.Store(b.setBack)
		r.proposer.clock.SetWall(b.ev.Wall)
	}
}

// moveDeadlines carries out a part of the third step, or records its end.
func (r *Replica) moveDeadlines(ctx context.Context, keep bool, done *TimeRepair) error {
	at := moveProgress{of: *r.repair.last.Load()}
	if !at.of.Moving {
		done.Complete = true
		return nil
	}
	if p := r.repair.progress.Load(); p != nil && p.of == at.of {
		at = *p
	}
	var page []store.Deadline
	err := r.read(func(s *store.Store) (err error) {
		if !keep {
			page, at.cursor, err = s.Deadlines(at.of.To, math.MaxInt64, at.cursor, deadlinesAtOnce)
		}
		return err
	})
	for err == nil && len(page) > 0 {
		page, err = r.movePage(ctx, at.of, page, done)
	}
	switch {
	case err != nil:
		return err
	case keep || at.cursor == nil:
		return r.endMoving(ctx, at.of)
	}
	r.repair.progress.Store(&at)
	return nil
}

// movePage moves as many deadlines as fit into one entry, and returns the rest. It moves none while only
// the syncer may write: this cluster's changes could be lost in a switch-over.
func (r *Replica) movePage(ctx context.Context, of store.SetBack, page []store.Deadline,
	done *TimeRepair) (rest []store.Deadline, err error) {
	keys := func(visit func(key []byte) bool) {
		for i := 0; i < len(page) && visit(page[i].Key); i++ {
		}
	}
	ld, moved := &r.lead, 0
	err = r.runTask(ctx, &task{spec: writeTask, keys: keys, run: func(l *queuedLane, req *command.Request) {
		if err := r.spaceError(); err != nil || ld.role.SyncerOnly {
			ld.refuseTask(l, req, err)
			return
		}
		b := ld.evaluator.openBatch()
		if aheadOf(time.UnixMilli(b.ev.Wall), r.Now()) > 0 || *r.repair.last.Load() != of {
			ld.refuseTask(l, req, errAheadAgain)
			return
		}
		before := len(b.ev.Mutations)
		var err error
		if rest, err = ld.evaluator.moveDeadlines(b, of, page); err != nil {
			ld.unreadable(l, req, b, before, err)
			l.task.refused = err
			return
		}
		ld.noteChanges(b, before)
		if moved = len(b.ev.Mutations) - before; b.empty() {
			ld.refuseTask(l, req, nil)
			return
		}
		ld.proposer.answerWithBatch(l, req, b)
	}})
	if err == nil {
		done.Moved += moved
	}
	return rest, err
}

// moveDeadlines adds the corrections of deadlines to the open batch until that is full, and returns the
// remaining ones.
func (eval *evaluator) moveDeadlines(b *batch, of store.SetBack, page []store.Deadline) ([]store.Deadline, error) {
	earlier := &command.Earlier{By: of.From - of.To, Wrong: func(v event.Version) bool {
		return v.Cluster == eval.proposer.clusters.Self && v.Time > of.After && v.Time <= of.Until
	}}
	c := &eval.ctx
	c.Now, c.View, c.Tx = b.ev.Wall, &eval.view, &eval.tx
	eval.peers.Prepare(c)
	for ; len(page) > 0 && b.Bytes < batchBytes; page = page[1:] {
		d, before := page[0], len(b.ev.Mutations)
		eval.tx.group = eval.proposer.nextGroup
		var err error
		if d.OfField {
			eval.tx.command = "hpexpireat"
			err = c.MoveFieldExpiry(d.Key, d.Field, earlier)
		} else {
			eval.tx.command = "pexpireat"
			err = c.MoveExpiry(d.Key, earlier)
		}
		if err != nil {
			return nil, err
		}
		if len(b.ev.Mutations) > before {
			eval.proposer.nextGroup++
		}
	}
	return page, nil
}

// endMoving records that a repair has no more deadlines to move.
func (r *Replica) endMoving(ctx context.Context, of store.SetBack) error {
	return r.runTask(ctx, &task{spec: barrierTask, run: func(l *queuedLane, req *command.Request) {
		if *r.repair.last.Load() != of {
			r.lead.refuseTask(l, req, nil)
			return
		}
		of.Moving = false
		r.lead.proposeSetBack(l, req, r.evaluator.openBatch(), of)
	}})
}

// spaceError returns an error if the disks take no entry.
func (w *wiring) spaceError() error {
	if w.group.Space() == multiraft.SpaceNone {
		return errors.New(w.spaceText())
	}
	return nil
}
