package partition

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
	"github.com/zankv/zankv/cluster/partition/logshare"
)

var (
	// ErrNotLeader means that this replica doesn't lead. Only the leader changes the partition's
	// own rows; nothing was changed. Class: stale, ask who leads.
	ErrNotLeader = errors.New("partition: this replica doesn't lead")
	// ErrUnknownOutcome means that the change may or may not take effect. It can be repeated.
	ErrUnknownOutcome = errors.New("partition: the outcome isn't known")
	// ErrAhead means that the position is beyond the end of the log; nothing was changed.
	ErrAhead = errors.New("partition: the log doesn't reach the position")
	// ErrConsumers means that the partition has the maximum number of consumers; nothing was
	// changed.
	ErrConsumers = errors.New("partition: too many consumers are registered: remove those that are gone")
)

// maxConsumers bounds the consumers of a partition.
const maxConsumers = 256

// SetConsumer registers a consumer of the feed, or moves it to any position. On every replica, the
// log keeps the entries after that position, within the limits of Retention. The zero position
// removes the consumer. A position beyond the log is refused with ErrAhead, because the consumer
// must have read another log.
func (r *Replica) SetConsumer(ctx context.Context, id string, position event.Position) error {
	return r.ChangeConsumer(ctx, ConsumerChange{ID: id, Position: position, Back: true})
}

// MoveConsumer is SetConsumer for reports of progress, which may arrive late or repeat earlier
// ones. It ignores a move backward, and a move that passes no event.
func (r *Replica) MoveConsumer(ctx context.Context, id string, position event.Position) error {
	return r.ChangeConsumer(ctx, ConsumerChange{ID: id, Position: position})
}

// ConsumerChange is a call of MoveConsumer, or with Back of SetConsumer.
type ConsumerChange struct {
	ID       string
	Position event.Position
	Back     bool
	By       Holder
}

// ChangeConsumer makes a change on somebody's behalf. It fails with ErrNotOwner if the consumer isn't theirs.
func (r *Replica) ChangeConsumer(ctx context.Context, c ConsumerChange) error {
	err := r.runTask(ctx, &task{spec: writeTask, run: func(l *queuedLane, req *command.Request) {
		if err := r.lead.changeConsumer(l, req, c); err != nil {
			r.lead.refuseTask(l, req, err)
		}
	}})
	if err != nil {
		return fmt.Errorf("partition %s: consumer %s: %w", r.name, c.ID, err)
	}
	return nil
}

// consumerMove is a consumer's new position in a batch that isn't settled.
type consumerMove struct {
	position event.Position
	owner    string
	batch    *batch
}

// changeConsumer proposes a move if it gains something. Otherwise its answer waits for the consumer's
// previous move, if that is still in flight, because the caller may rely on the reported position.
func (ld *leader) changeConsumer(l *queuedLane, req *command.Request, c ConsumerChange) (err error) {
	at, moving := ld.flights.moves[c.ID]
	if !moving {
		if at.position, err = ld.applier.consumerAt(c.ID); err != nil {
			return err
		}
		if at.owner, err = ld.applier.consumerOwner(c.ID); err != nil {
			return err
		}
	}
	owner, err := c.ownerAfter(at)
	switch {
	case err != nil:
		return err
	case c.Back, c.Position.IsZero() != at.position.IsZero(), ld.applier.gains(at.position, c.Position):
		b := ld.evaluator.openBatch()
		if err := ld.proposer.putConsumer(b, c.ID, c.Position); err != nil {
			return err
		}
		if owner != at.owner {
			b.Put(event.OwnChange{Kind: event.OwnConsumerOwner, ID: []byte(c.ID), Value: []byte(owner)})
		}
		ld.flights.moves[c.ID] = consumerMove{position: c.Position, owner: owner, batch: b}
		ld.proposer.answerWithBatch(l, req, b)
		return nil
	case moving:
		at.batch.answers = append(at.batch.answers, answer{lane: l, req: req})
		l.last = at.batch
		return nil
	}
	ld.answerRead(l, req)
	return nil
}

// gains reports whether a move passes an event, as far as entries are applied here. Other moves
// aren't worth an entry, because the log that the consumer holds back costs nobody anything.
func (a *applier) gains(from, to event.Position) bool {
	if to.Compare(from) <= 0 {
		return false
	}
	state := a.store.State()
	return to.Index > state.Applied.Index || state.LastEvent.Index > from.Index
}

// consumerAt returns a consumer's position in the store, or zero if it isn't registered.
func (a *applier) consumerAt(id string) (event.Position, error) {
	value, ok, err := a.store.OwnValue(nil, event.OwnConsumer, []byte(id))
	if err != nil || !ok {
		return event.Position{}, err
	}
	position, err := event.ParsePosition(string(value))
	if err != nil {
		return event.Position{}, nil // an unreadable row holds no log, and is replaced
	}
	return position, nil
}

// putConsumer adds the change of a consumer's row to a batch.
func (p *proposer) putConsumer(b *batch, id string, position event.Position) error {
	change := event.OwnChange{Kind: event.OwnConsumer, ID: []byte(id)}
	if !position.IsZero() {
		if last := p.log.LastIndex(); position.Index > last {
			return fmt.Errorf("%w %s: it ends with index %d", ErrAhead, position, last)
		}
		if err := p.admitConsumer(id); err != nil {
			return err
		}
		change.Value = []byte(position.String())
	}
	b.Put(change)
	p.flights.moves[id] = consumerMove{position: position, batch: b}
	return nil
}

// admitConsumer returns ErrConsumers if a new consumer would exceed the limit.
func (p *proposer) admitConsumer(id string) error {
	ids := map[string]bool{id: true}
	for moving := range p.flights.moves {
		ids[moving] = true
	}
	err := p.applier.store.Own(event.OwnConsumer, func(there, _ []byte) bool {
		ids[string(there)] = true
		return true
	})
	if err == nil && len(ids) > maxConsumers {
		err = ErrConsumers
	}
	return err
}

// Holding describes the entries that a replica's log holds, and the consumers that need them.
type Holding struct {
	First      uint64         // index of the oldest entry
	Oldest     event.Position // position of the last event before the oldest entry
	OldestTime time.Time      // approximate time of the oldest entry; zero if the log is empty
	Bytes      uint64
	LimitBytes uint64
	LimitAge   time.Duration
	Consumers  []event.Consumer // in order of id
}

// Holding describes the contents of this replica's log. Any goroutine may call it.
func (r *Replica) Holding() (Holding, error) {
	r.hold()
	defer r.state.RUnlock()
	if r.store == nil {
		return Holding{}, ErrClosed
	}
	all, err := r.consumers()
	if err != nil {
		return Holding{}, err
	}
	base, err := r.logBase()
	if err != nil {
		return Holding{}, err
	}
	state := r.store.State()
	now, last, stats := r.opts.Clock(), state.LastEvent, r.log.Stats()
	t := r.settings.Load().Retention
	h := Holding{
		First: stats.First, Oldest: base, OldestTime: stats.Oldest, Bytes: stats.Bytes, LimitBytes: uint64(t.MaxBytes), LimitAge: t.ConsumerAge,
	}
	share := r.Holds().share.Load()
	if t.MaxBytes == 0 {
		h.LimitBytes = uint64(r.log.MaxDiskBytes())
	}
	diskLeft := make([]int64, len(all))
	for i := range all {
		c := &all[i]
		c.History, c.Lost = state.History, c.Position.Index < base.Index
		follows := c.Position
		if last.Index <= c.Position.Index { // no events follow
			follows.Index = stats.Last
		} else {
			c.LagEntries = last.Index - c.Position.Index
		}
		tail := r.log.Tail(follows.Index)
		if c.LagBytes = tail.Bytes; !tail.Oldest.IsZero() {
			c.Lag = max(now.Sub(tail.Oldest), 0)
		}
		diskLeft[i] = tail.DiskLeft
	}
	r.Holds().unread.refine(r, now, all)
	for i := range all {
		setHeadroom(&all[i], &t, share, diskLeft[i])
	}
	h.Consumers = all
	return h, nil
}

// setHeadroom works out from a consumer's lag how far it is from each limit. share may be nil.
func setHeadroom(c *event.Consumer, t *Retention, share *logshare.Share, diskLeft int64) {
	if c.Lost {
		c.HeadroomDisk = min(diskLeft, 0)
		return
	}
	c.HeadroomDisk, c.Headroom = diskLeft, t.ConsumerAge-c.Lag
	c.TimeLeft = max(c.Headroom, 0)
	rate := 0.0
	if share != nil {
		bytes, left := share.Left(int64(c.LagBytes), diskLeft)
		c.HeadroomDisk, c.TimeLeft, rate = bytes, min(c.TimeLeft, left), share.Rate()
	}
	if c.HeadroomBytes = c.HeadroomDisk; t.MaxBytes > 0 {
		c.HeadroomBytes = t.MaxBytes - int64(c.LagBytes)
		c.TimeLeft = min(c.TimeLeft, logshare.TimeToWrite(c.HeadroomBytes, rate))
	}
}

// consumers returns the registered consumers whose rows can be read. The caller holds the state
// lock or is the replica's goroutine.
func (a *applier) consumers() (all []event.Consumer, err error) {
	err = a.store.Own(event.OwnConsumer, func(id, value []byte) bool {
		position, perr := event.ParsePosition(string(value))
		if perr != nil {
			a.opts.Logger.Error("a consumer's position can't be read; it keeps nothing", "partition", a.name, "consumer", string(id), "error", perr)
			return true
		}
		all = append(all, event.Consumer{ID: string(id), Position: position})
		return true
	})
	if err != nil {
		err = fmt.Errorf("partition %s: consumers: %w", a.name, err)
	}
	return all, err
}

// logBase returns the position of the last event before the log's oldest entry. A consumer that has
// read up to there misses nothing. It tries again if a truncation between its two reads has removed
// the mark.
func (a *applier) logBase() (event.Position, error) {
	for range 3 {
		base := a.log.FirstIndex() - 1
		mark, ok, err := a.store.MarkAtOrBefore(base)
		if err != nil {
			return event.Position{}, fmt.Errorf("partition %s: chain mark at or before %d: %w", a.name, base, err)
		}
		if ok {
			return mark.LastEvent, nil
		}
	}
	return event.Position{}, nil
}
