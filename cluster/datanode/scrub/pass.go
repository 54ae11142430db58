package scrub

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/zankv/zankv/cluster/meta"
	"github.com/zankv/zankv/cluster/nodeapi"
	"github.com/zankv/zankv/cluster/partition"
)

// A pass waits for an absent voter through so many pauses, and then goes on without it. Pauses
// double from a second up to longestPause, so the background's patience outlasts a node's restart.
const (
	patience      = 7
	patienceAsked = 2
	longestPause  = time.Minute
)

// ErrNotLeader means that the node's replica doesn't lead the partition.
var ErrNotLeader = errors.New("this node doesn't lead the partition")

// schedule is what a leader remembers between a partition's turns. The goroutine of Run owns it.
type schedule struct {
	term      uint64 // in which the other voters were asked for their records
	margin    uint64 // see compare
	served    time.Time
	notBefore time.Time
	pauses    int // since the last progress
}

// turn is one step of a partition's leader.
type turn struct {
	s *Scrubber
	Replica
	*schedule
	voters []meta.NodeID
	// replicas has the voters' raft ids.
	replicas map[meta.NodeID]uint64
	rec      *record
	// read is the work done, in bytes.
	read int64
}

// newTurn prepares a step. In a new term it first looks for a newer record.
func (s *Scrubber) newTurn(ctx context.Context, r Replica) (*turn, error) {
	status, ok := r.Group().Status()
	if !ok || !r.Leading() {
		return nil, ErrNotLeader
	}
	t := &turn{s: s, Replica: r, schedule: s.scheduleOf(r), replicas: map[meta.NodeID]uint64{}, rec: s.recordOf(r)}
	members := r.Members()
	for _, id := range status.Conf().Voters {
		node := meta.NodeID(members[id]) // 0 if metadata lacks it: a voter that never answers
		t.voters, t.replicas[node] = append(t.voters, node), id
	}
	if t.replicas[s.opts.Node] != status.ID {
		return nil, ErrNotLeader
	}
	slices.Sort(t.voters)
	if t.term != status.Term {
		*t.schedule = schedule{term: status.Term, served: t.served}
		t.exchange(ctx)
	}
	t.rec = s.recordOf(r).clone()
	return t, nil
}

// publish keeps the record, and sends it to the other voters.
func (t *turn) publish(ctx context.Context) {
	t.rec.Term, t.rec.Step = max(t.rec.Term, t.term), t.rec.Step+1
	t.s.keep(t.Name(), t.rec)
	t.exchange(ctx)
	t.rec = t.rec.clone()
}

// pause puts the partition's next turn off.
func (t *turn) pause() {
	t.notBefore = time.Now().Add(min(time.Second<<min(t.pauses, patience), longestPause))
	t.pauses++
}

// waits pauses, and reports whether the patience lasts.
func (t *turn) waits() bool {
	if t.pauses >= patience || t.rec.Asked && t.pauses >= patienceAsked {
		return false
	}
	t.pause()
	return true
}

// advance compares the next part of the running pass. It reports whether the record has changed.
func (t *turn) advance(ctx context.Context) bool {
	rec := t.rec
	o, err := t.confirmed(ctx, partition.PartOf{From: rec.Next, Limit: t.s.partBytes(), Audit: true})
	if ctx.Err() != nil || !t.Leading() {
		return false
	}
	if err != nil {
		if t.waits() {
			return false
		}
		t.pauses = 0
		rec.abandon(fmt.Sprintf("node %d: %v", t.s.opts.Node, err), time.Now())
		return true
	}
	answered := common(rec.Answered, o.answered())
	if len(answered) < len(common(rec.Answered, t.voters)) && t.waits() {
		return false
	}
	t.pauses, rec.Answered, rec.Bytes = 0, answered, rec.Bytes+o.bytes
	if why := o.missing(); why != "" {
		rec.Missing = why
	}
	if len(rec.Next) == 0 {
		rec.Copies = o.copies()
	}
	right := o.proven(len(t.voters), rec)
	rec.Good = common(rec.Good, right)
	switch {
	case right == nil && o.differs():
		t.found(ctx, o, 0)
	case right == nil:
		rec.abandon("too few replicas have answered: "+o.missing(), time.Now())
		return true
	default:
		for _, node := range o.answered() {
			if !slices.Contains(right, node) {
				t.found(ctx, o, node)
			}
		}
	}
	if rec.Next = o.to; len(o.to) == 0 {
		rec.end(t.voters, time.Now())
	}
	return true
}

// confirmed is compare, but returns a difference only if the next comparison shows the same. One
// wrong read, such as a flipped bit on its way, isn't a wrong replica.
func (t *turn) confirmed(ctx context.Context, of partition.PartOf) (*outcome, error) {
	var last *outcome
	for range attempts {
		o, err := t.compare(ctx, of)
		if err != nil {
			return nil, err
		}
		t.read += o.bytes
		if !o.differs() || last != nil && slices.EqualFunc(last.groups, o.groups, slices.Equal) {
			return o, nil
		}
		last, of = o, partition.PartOf{From: o.from, To: o.to, Limit: slack * t.s.partBytes()}
	}
	return nil, errors.New("the replicas differ in another way each time")
}

// found records and logs the first difference of an odd node in this pass, or its first tie.
func (t *turn) found(ctx context.Context, o *outcome, odd meta.NodeID) {
	if t.rec.has(odd) {
		return
	}
	d := nodeapi.ScrubDifference{
		Odd: odd, Groups: o.groups, Where: t.locate(ctx, o, odd), Time: time.Now(), Pass: t.rec.Pass,
	}
	t.rec.add(difference{ScrubDifference: d, From: o.from, To: o.to})
	t.s.differences.Add(1)
	log := t.s.opts.Logger.With("partition", t.Name(), "groups", fmt.Sprint(o.groups), "where", d.Where)
	if odd == 0 {
		log.Error("the replicas of a partition differ, and no majority says which is right")
	} else {
		log.Error("a replica differs from the others", "node", uint64(odd))
	}
}
