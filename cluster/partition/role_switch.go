package partition

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/partition/primacy"
	"github.com/zankv/zankv/cluster/store"
)

// Switch is a partition's part in opening and closing its namespace. Package primacy decides, and Switch
// stores the result.
type Switch struct{ r *Replica }

// Switch returns the partition's part in switches.
func (r *Replica) Switch() Switch { return Switch{r} }

// Switched is a partition after a request.
type Switched struct {
	Role    store.Role
	Marked  primacy.Partition // the same role, with its mark
	History event.History
	// Record is the current one, in partition 0 of a namespace. Records says that the partition can store it.
	Record  primacy.Record
	Records bool
}

// Serve carries out a request. A closed partition refuses clients' writes with command.ErrSyncerOnly.
//
// A change is a barrier: all earlier writes are settled before it is proposed, and later ones are evaluated
// after it is applied. So no client's write takes effect between the Since of the returned role and the next
// switch. Blocked commands get the error at the switch. Keys continue to expire.
//
// If the request changes nothing, nothing is written. After a primacy.Refusal, the result is valid too. The
// other errors are ImportRefusal, ErrNotLeader, ErrUnknownOutcome and ErrClosed, and the call can be repeated
// after each. If ctx ends before the request's turn, it has no effect.
func (s Switch) Serve(ctx context.Context, request primacy.Request) (Switched, error) {
	var result Switched
	err := s.r.runTask(ctx, s.task(request, &result))
	if _, refused := errors.AsType[primacy.Refusal](err); err != nil && !refused {
		return Switched{}, fmt.Errorf("partition %s: role: %w", s.r.name, err)
	}
	return result, err
}

func (s Switch) task(request primacy.Request, result *Switched) *task {
	ld := &s.r.lead
	t := &task{spec: switchRole, run: func(l *queuedLane, req *command.Request) {
		b, err := s.evaluate(request, result)
		if b == nil {
			ld.refuseTask(l, req, err)
			return
		}
		b.role = &result.Role
		ld.proposer.answerWithBatch(l, req, b)
	}}
	if request.Call == nil && request.Order == nil {
		t.spec, t.free = readTask, func() bool { return !ld.roleless }
	}
	return t
}

// evaluate fills result, except for the role after a change. It returns the batch with the changes, or nil.
func (s Switch) evaluate(request primacy.Request, result *Switched) (*batch, error) {
	r := s.r
	before, err := s.read()
	if err != nil {
		r.opts.Fatal(err)
		return nil, err
	}
	// The setting of a new leader may lag behind a record or a mark, which show that all nodes know the format.
	formatted := before.Role.OrderMark != store.OrderMark{} || r.settings.Load().EventFormat >= event.SwitchFormat
	records := formatted && r.opts.Partition == 0 && r.opts.Database == 0
	now := time.Duration(max(r.Now().UnixNano(), r.store.State().Clock)).Milliseconds()
	after, err := before.Serve(request, records, r.store.State().LastEvent, now)
	if err == nil && !after.Role.Closed && after.Role != before.Role {
		err = r.lead.mayOpen()
	}
	if err != nil {
		after = before
	}
	if !formatted && request.Order == nil {
		after.Role.OrderMark = store.OrderMark{}
	}
	*result = Switched{r.lead.role, after.Role, before.History, after.Record.Current(after.Role), records}
	if after.Role == before.Role && after.Record.Revision == before.Record.Revision {
		return nil, err
	}
	b := r.evaluator.openBatch()
	putSwitch(b, &before, &after)
	return b, nil
}

func (s Switch) read() (h primacy.Holder, err error) {
	rows, role := s.r.store, s.r.lead.role
	h = primacy.Holder{Cluster: s.r.opts.Cluster, History: rows.State().History, Role: primacy.Partition{
		Switched: !role.Since.IsZero(), Closed: role.SyncerOnly,
		Generation: role.Generation.Number, Sole: role.Generation.Sole,
	}}
	if h.Role.OrderMark, err = rows.OrderMark(); err != nil {
		return h, err
	}
	row, err := rows.SwitchRecord()
	if err == nil {
		h.Record, err = primacy.DecodeRecord(row)
	}
	return h, err
}

// putSwitch adds the rows that differ to a batch. Earlier releases must refuse a mark or a record, because
// they would open the partition against it.
func putSwitch(b *batch, before, after *primacy.Holder) {
	was, is := before.Role, after.Role
	if is.Switched != was.Switched || is.Closed != was.Closed {
		b.Put(store.RoleChange(is.Closed))
	}
	if is.Generation != was.Generation || is.Sole != was.Sole {
		b.Put(store.GenerationChange(store.Generation{Number: is.Generation, Sole: is.Sole}))
	}
	if is.OrderMark != was.OrderMark {
		b.Put(is.OrderMark.Change())
		b.ev.Format = event.SwitchFormat
	}
	if after.Record.Revision != before.Record.Revision {
		b.Put(store.SwitchRecordChange(after.Record.Encode()))
		b.ev.Format = event.SwitchFormat
	}
}

// Ordered returns the revision of the last order that this replica has applied, or 0. Any goroutine may call it.
func (s Switch) Ordered() (revision uint64) {
	_ = s.r.read(func(rows *store.Store) error { // a replica that can't be read leads nothing
		mark, err := rows.OrderMark()
		revision = mark.Revision
		return err
	})
	return revision
}

// Await waits until this replica's checkpoints cover the ends of another cluster's partitions, or until ctx
// ends. It returns the remaining lag. Any goroutine may call it.
func (s Switch) Await(ctx context.Context, ends *primacy.Ends) (lag primacy.Lag, err error) {
	for {
		var applied uint64
		senders := map[store.SenderID]*store.Sender{}
		err := s.r.read(func(rows *store.Store) error {
			applied = rows.State().Applied.Index
			return rows.Senders(func(id store.SenderID, at store.Sender) bool { senders[id] = &at; return true })
		})
		if err != nil {
			return lag, fmt.Errorf("partition %s: checkpoints: %w", s.r.name, err)
		}
		lag = primacy.Lag{}
		for _, end := range ends.Logs {
			lag.Add(end.Lag(senders[store.SenderID{Cluster: ends.Cluster, Namespace: end.Namespace,
				Partition: end.Partition}]))
		}
		if lag.Covered() || s.r.WaitApplied(ctx, applied) != nil {
			return lag, nil
		}
	}
}
