package primacy

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/zankv/zankv/cdc/event"
)

// Holder is a partition. Only partition 0 of a namespace has a Record.
type Holder struct {
	Cluster string
	History event.History
	Role    Partition
	Record  Record // as stored
}

// Decide returns the record to store after a call, or a Refusal. now is in ms since 1970.
func (h Holder) Decide(c *Call, found Evidence, now int64) (Record, error) {
	if c.Revision == nil && !c.Kind.ByHand() || c.Revision != nil && *c.Revision != h.Record.Revision {
		return h.Record, Refusal{Stale, fmt.Sprintf("the role of %s has changed since it was read", h.Cluster)}
	}
	current := h.Record.Current(h.Role)
	d := decision{Record: current, Holder: &h, call: c}
	if err := d.apply(found, now); err != nil {
		return h.Record, err
	}
	next, reaches := d.Record, c.Order(current).ByHand
	if bytes.Equal(next.Encode(), current.Encode()) && !(reaches && current.Ordered == 0) {
		return h.Record, nil
	}
	// The clock keeps a revision above those that a recovery from a lost quorum has dropped.
	next.Revision = max(h.Record.Revision+1, uint64(now))
	if next.Order() != current.Order() || current.Ordered == 0 {
		next.Ordered = next.Revision
	}
	return next, nil
}

// decision changes a copy of the current record.
type decision struct {
	Record
	Holder *Holder
	call   *Call
}

func (d *decision) rank() Rank { return Rank{d.Generation, d.Holder.Cluster, d.Sole} }

func (d *decision) apply(found Evidence, now int64) error {
	switch d.call.Kind {
	case Begin:
		return d.begin()
	case Abort:
		return d.abort()
	case Commit:
		return d.commit(found)
	case Accept:
		return d.accept(found)
	case Share:
		return d.share(now)
	case Finish:
		if d.State == Leaving {
			return errLeaving(d.Switch.To.Cluster)
		}
		d.Switch = nil
	case Take:
		d.take(now)
	case Yield:
		d.yield()
	case Close:
		if d.State == Leaving {
			d.giveUpSwitch()
		}
		d.State = Standby
	default:
		return refuse("unknown call %.40q", d.call.Kind)
	}
	return nil
}

func (d *decision) begin() error {
	c := d.call
	if d.State == Leaving {
		return errLeaving(d.Switch.To.Cluster)
	}
	if d.Switch != nil && len(d.Switch.Feeds) > 0 {
		return refuse("the last switchover to %s has left changefeeds paused in %s", d.Switch.To.Cluster,
			d.Holder.Cluster)
	}
	if err := d.mayHandOver(); err != nil {
		return err
	}
	if err := d.mayReceive(d.State, c.Force); err != nil {
		return err
	}
	// The writes of another open cluster aren't drained, so the grant must not close it.
	unheard := slices.ContainsFunc(c.Others, func(p Peer) bool { return p.State == "" || p.Open })
	joined := slices.ContainsFunc(c.Others, func(p Peer) bool { return p.Open && p.Above(d.rank()) })
	d.Switch = &Switch{
		ID: c.Switch, To: c.To, Nodes: c.Nodes, Was: d.State, Sole: !unheard || d.Sole && !joined, Feeds: c.Feeds,
	}
	d.State = Leaving
	return nil
}

// mayHandOver refuses unless this cluster is the primary. One that was closed by hand counts as that if it
// has the highest generation, because the operations guide closes the primary first.
func (d *decision) mayHandOver() error {
	self, others := d.Holder.Cluster, d.call.Others
	for _, p := range others {
		if p.Open && (!d.State.Open() || p.Sole && p.Above(d.rank())) {
			return refuse("the primary is %s, not %s", p.Cluster, self)
		}
	}
	switch {
	case d.State.Open():
		return nil
	case d.Heard.Above(d.rank()):
		return refuse("%s is a standby: it has closed for %s", self, d.Heard.Name())
	case d.call.Force:
		return nil
	}
	for _, p := range append(slices.Clone(others), d.call.To) {
		// Two clusters may be equal: whichever hands over, the other one ends with the writes of both.
		if p.State == "" || p.Generation > d.Generation || p.Generation == d.Generation && len(others) > 0 {
			return refuse("%s is closed, and the primary may be %s; --force switches over anyway", self,
				suspects(d.call))
		}
	}
	return nil
}

func suspects(c *Call) (ids string) {
	for _, p := range c.Others {
		ids += p.Cluster + " or "
	}
	return ids + c.To.Cluster
}

// mayReceive refuses a new primary that is open, or knows of a later primary than this cluster. was is the
// state of this cluster before the switch.
func (d *decision) mayReceive(was State, mayBeOpen bool) error {
	to, self := d.call.To, d.Holder.Cluster
	switch {
	case to.State == "" || to.Cluster == "" || to.Cluster == self:
		return refuse("the call describes no other cluster")
	case to.State == Leaving:
		return refuse("a switchover from %s is under way", to.Cluster)
	case to.Open && to.Sole && to.Above(d.rank()):
		return refuse("%s has replaced %s as the primary", to.Cluster, self)
	case to.Open && !mayBeOpen:
		return refuse("clients can write to %s", to.Cluster)
	case to.Heard.Above(d.rank()) && (!was.Open() || to.Heard.Sole && to.Heard.Cluster != self):
		return refuse("%s has closed for a later opening of %s", to.Cluster, to.Heard.Name())
	}
	return nil
}

func (d *decision) abort() error {
	if err := d.checkLeaving(); err != nil {
		return err
	}
	to, before := d.call.To, d.Switch.To
	opened := to.Generation > before.Generation && to.Above(d.rank())
	heard := to.Heard != before.Heard && to.Heard.Above(d.rank()) && to.Heard.Cluster != d.Holder.Cluster
	switch {
	case to.Open && (!before.Open || to.Generation != before.Generation):
		return refuse("clients can write to %s, so %s stays closed", to.Cluster, d.Holder.Cluster)
	case d.call.Force:
	case to.State == "":
		return refuse("%s doesn't answer, and may be open; --force reopens %s anyway", to.Cluster, d.Holder.Cluster)
	case opened || heard:
		return refuse("%s or another cluster was opened after the switchover began; --force reopens %s anyway",
			to.Cluster, d.Holder.Cluster)
	}
	d.State = d.Switch.Was
	d.giveUpSwitch()
	return nil
}

func (d *decision) checkLeaving() error {
	if d.State != Leaving || d.Switch.To.Cluster != d.call.To.Cluster {
		return refuse("no switchover from %s to %s is under way", d.Holder.Cluster, d.call.To.Cluster)
	}
	return nil
}

// giveUpSwitch ends a switch without a grant. It stays in the record while changefeeds have to be resumed.
func (d *decision) giveUpSwitch() {
	if d.Switch == nil || len(d.Switch.Feeds) == 0 {
		d.Switch = nil
		return
	}
	s := *d.Switch
	s.Grant, d.Switch = nil, &s
}

// commit makes a grant one above both generations. It reads no clock, so a primary that was replaced by a
// failover can't outrank its successor by handing over.
func (d *decision) commit(found Evidence) error {
	if err := d.checkLeaving(); err != nil {
		return err
	}
	s, to := *d.Switch, d.call.To
	if err := d.mayReceive(s.Was, s.To.Open); err != nil {
		return err
	}
	if found.Ends == nil || found.ClosedAt != d.Ordered {
		return Refusal{Early, fmt.Sprintf("not all partitions of %s have closed", d.Holder.Cluster)}
	}
	generation := max(d.Generation, to.Generation, to.Heard.Generation) + 1
	s.Grant = &Grant{To: Rank{generation, to.Cluster, s.Sole}, History: to.History, Ends: *found.Ends}
	s.Feeds = d.call.Feeds
	d.State, d.Heard, d.Switch = Standby, s.Grant.To, &s
	return nil
}

func (d *decision) accept(found Evidence) error {
	g, self := d.call.Grant, d.Holder.Cluster
	switch {
	case g == nil || g.To.Cluster != self:
		return refuse("the call has no grant for %s", self)
	case g.History != d.Holder.History && !found.Grown:
		return refuse("%s was rebuilt after %s handed over to it", self, g.Ends.Cluster)
	case d.State == Leaving:
		return errLeaving(d.Switch.To.Cluster)
	case g.To.Generation <= d.Generation:
		return refuse("%s was opened after %s handed over to it", self, g.Ends.Cluster)
	case d.Heard.Above(g.To):
		return refuse("%s has closed for a later opening of %s", self, d.Heard.Name())
	case !found.Covered:
		return Refusal{Early, fmt.Sprintf("%s lacks writes of %s", self, g.Ends.Cluster)}
	}
	d.State, d.Generation, d.Sole = Primary, g.To.Generation, g.To.Sole
	d.giveUpSwitch()
	return nil
}

// later returns a generation above all that this cluster knows.
func (d *decision) later(least int64) int64 { return max(least, d.Generation+1, d.Heard.Generation+1) }

func (d *decision) take(now int64) {
	least := d.call.Rank.Generation
	if d.call.Revision != nil {
		least = max(least, now)
	} else if d.State.Open() && least <= d.Generation { // /synceronly may be repeated
		return
	}
	d.State, d.Generation, d.Sole = Primary, d.later(least), true
	d.giveUpSwitch()
}

// share keeps the rank of an open cluster, so that a primary which it has replaced still yields.
func (d *decision) share(now int64) error {
	if d.State == Leaving {
		return errLeaving(d.Switch.To.Cluster)
	}
	if !d.State.Open() || d.Generation == 0 {
		d.Generation, d.Sole = d.later(now), false
	}
	d.State = Shared
	d.giveUpSwitch()
	return nil
}

func (d *decision) yield() {
	other := d.call.Rank
	other.Sole = true
	if other.Cluster == d.Holder.Cluster || !other.Above(d.rank()) || !other.Above(d.Heard) {
		return
	}
	if d.State == Leaving {
		d.giveUpSwitch()
	}
	d.State, d.Heard = Standby, other
}
