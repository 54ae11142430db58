package intake

import (
	"context"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/engine/preload"
	"github.com/zankv/zankv/cluster/store"
)

// rangeMutations bounds the mutations of a range that are decided in one turn. Other requests run
// between the turns.
const rangeMutations = 8192

// Replay applies a range of a sender's log to this partition. The resulting changes, the sender's
// new checkpoint and the conflicts' records are one event, or several for a large range. A range is
// evaluated in its turn, as a write is. It can be repeated: changes that are here already are left
// out, and a range that begins after the checkpoint is refused. A nil error means that the whole
// range is in.
//
// The range is used up: its versions get this partition's cluster numbers. Nothing of it is read
// after the return.
//
// Errors are ErrMalformed, *ReplayError, and those of Tasks.Run. If the outcome isn't known, all or
// a part of the range may have taken effect, or may still do so: the sender's checkpoint tells.
func (r *Receiver) Replay(ctx context.Context, rng *Range) (Replayed, error) {
	highest, err := checkRange(rng)
	if err != nil {
		return Replayed{}, r.senderError(rng.Sender, err)
	}
	c := &rangeCall{r: r, rng: rng, rowKey: senderRowKey(rng.Sender), highest: highest}
	turns := newTurnLoader(r.core, rng)
	defer turns.close()
	var all Replayed
	for {
		t := r.task(Writes, c.rowKey, c.run)
		t.Keys = c.eachKey
		var rows *preload.Job
		c.turn, rows = turns.next(all.Sender.Reached)
		c.loaded = rows != nil
		if err := r.runLoaded(ctx, t, rows); err != nil {
			return all, r.senderError(rng.Sender, err)
		}
		all.Sender = c.done.Sender
		all.Applied, all.Skipped, all.Conflicts = all.Applied+c.done.Applied, all.Skipped+c.done.Skipped, all.Conflicts+c.done.Conflicts
		if all.Sender.Reached.Compare(rng.To) >= 0 {
			return all, nil
		}
	}
}

// rangeCall is one call of Replay.
type rangeCall struct {
	r       *Receiver
	rng     *Range
	rowKey  string
	highest int64 // highest version in the range
	turn    int   // mutations that one turn decides
	loaded  bool  // the turn's rows were preloaded
	// term is the term in which the versions got this partition's cluster numbers; nil if they
	// haven't.
	term *term
	// brief: records show only size and digest of lost content, because the content made the event
	// too large.
	brief bool
	// again: a part of the range was written.
	again bool
	// skips notes the changes that were left to their origins.
	skips []store.Skip
	done  Replayed
}

func (c *rangeCall) eachKey(visit func(key []byte) bool) {
	for i := range c.rng.Slices {
		ms := c.rng.Slices[i].Event.Mutations
		for j := range ms {
			if !visit(ms[j].Key) {
				return
			}
		}
	}
}

// run evaluates the part of the range that isn't in yet.
func (c *rangeCall) run() (Ending, error) {
	r := c.r
	c.done = Replayed{}
	held := r.senders[c.rowKey]
	if err := c.refusal(held); err != nil {
		return 0, err
	}
	if c.term != nil && c.term != r.term { // the numbers may stand for other clusters in this term
		return Outdated, nil
	}
	at := &held.at
	// The sender repeats a range whose answer was lost. Deciding it again could undo later writes
	// here.
	if n := at.Reached.Compare(c.rng.To); n > 0 || n == 0 && at.Time >= c.rng.Time {
		c.done.Sender = *at
		return Unchanged, nil
	}
	// A client's next write must get a version above the replayed ones, or the other cluster would
	// take it for the older write.
	if c.highest > 0 && !r.core.OpenAbove(c.highest) {
		return Again, nil
	}
	return c.evaluate(r.core.Open(), at)
}

// refusal returns the reason why the range doesn't fit the sender's state here, or nil.
func (c *rangeCall) refusal(held *knownSender) error {
	r := c.r
	if held == nil {
		return refusal(RefusedState, nil, "the sender isn't known here: open it first")
	}
	at := &held.at
	if c.rng.Life.follows(at) { // a former partition's last heartbeat may arrive after its children have opened
		return refusal(RefusedHistory, at, "its position, %s, belongs to another history than the range's (%s): "+
			"the sender opens again, and learns whether it needs a full sync", at.Reached, c.rng.Life.History)
	}
	if err := r.SyncRecords().refuse(held); err != nil {
		return err
	}
	if why := r.sources.needsSync(at, r.core.Store().Watermark()); why != "" {
		return refusal(RefusedNeedsSync, at, "%s", why)
	}
	// The checkpoint would pass over the changes in between, and nobody would send them again.
	if c.rng.From.Compare(at.Reached) > 0 {
		return refusal(RefusedGap, at, "the range begins after %s, and what is here ends with %s", c.rng.From, at.Reached)
	}
	if c.highest > 0 && c.rng.To.Compare(at.Reached) > 0 {
		if err := r.refuseAhead(at, c.highest); err != nil {
			return err
		}
	}
	for i := range c.rng.Slices {
		if err := r.refuseTypes(at, c.rng.Slices[i].Event.Mutations); err != nil {
			return err
		}
	}
	if err := r.clusters.admit(c.rng.Names); err != nil {
		return refusal(RefusedState, at, "%s", err)
	}
	return nil
}

// refuseTypes refuses changes that the format in which this cluster writes events doesn't have.
func (r *Receiver) refuseTypes(at *store.Sender, changes []event.Mutation) error {
	format := r.core.Open().Event.Format
	i := 0 // slices.IndexFunc would copy each mutation, which is large
	for i < len(changes) && changes[i].Format() <= max(format, 1) {
		i++
	}
	if i == len(changes) {
		return nil
	}
	if changes[i].Type == event.TypeHash {
		return refusal(RefusedState, at, "it has fields that expire, which need the newest formats here: run `placedriver ctl upgrade formats` in this cluster")
	}
	return refusal(RefusedState, at, "it has keys of type %s, which need the newest formats here: run `placedriver ctl upgrade formats` in this cluster", changes[i].Type)
}

// refuseAhead is the clock guard. A version too far ahead would drag the clock here along, and
// would win over everything written until then.
func (r *Receiver) refuseAhead(at *store.Sender, highest int64) error {
	ahead := highest - r.opts.Clock().UnixNano()
	if ahead <= int64(r.opts.Replication.MaxClockOffset) {
		return nil
	}
	e := refusal(RefusedClock, at, "a version is %d ms ahead of the clock here, more than max_clock_offset, %s: nothing is taken from there until the clocks agree",
		ahead/1e6, r.opts.Replication.MaxClockOffset)
	e.OffsetMS = ahead / 1e6
	return e
}

// savepoint is a savepoint of the open batch.
type savepoint struct {
	mutations, own int
	decided        int                    // mutations of the range that are decided
	reached        store.MutationPosition // the point up to which they are decided
	time           int64                  // the sender's changes up to this time are decided; 0 if unknown
	taken          int                    // length of replaying.taken
	replayed       Replayed
	counted        outcomes
}

// evaluate decides the range's mutations into a batch. at is the sender's state before them.
func (c *rangeCall) evaluate(b *Batch, at *store.Sender) (Ending, error) {
	r, p := c.r, &c.r.replaying
	c.translate()
	p.begin(r, b, c.rng.Sender)
	if c.brief {
		p.limit = 0
	}
	start := p.savepoint(at.Reached, 0)
	end, full, err := c.decide(p, at, start)
	if err != nil {
		// The checkpoint stays, so the range comes again. Its changes must not be in the batch by
		// then.
		r.rollbackTo(b, &start)
		return 0, err
	}
	if full {
		if ending, err := c.cut(b, &start, &end); err != nil || ending != Written {
			return ending, err
		}
	}
	// The checkpoint moves in the same event as the changes that were decided up to it. So each
	// takes effect exactly once, without any fencing of writers.
	c.move(b, at, &end)
	return Written, nil
}

// savepoint returns a savepoint of the batch, in which everything up to reached is decided.
func (p *replaying) savepoint(reached store.MutationPosition, decided int) savepoint {
	return savepoint{
		mutations: len(p.b.Event.Mutations), own: len(p.b.Event.Own), decided: decided,
		reached: reached, taken: len(p.taken), replayed: p.replayed, counted: p.counted,
	}
}
