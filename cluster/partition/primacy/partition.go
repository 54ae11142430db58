package primacy

import (
	"cmp"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/store"
)

// Partition is the role of one partition.
type Partition struct {
	// Switched is false until the role is first stored.
	Switched, Closed bool
	Generation       int64
	Sole             bool
	store.OrderMark
}

// Order is the part of a record that each partition follows.
type Order struct {
	Revision   uint64 `json:"revision"`
	Closed     bool   `json:"closed,omitempty"`
	Leaving    bool   `json:"leaving,omitempty"`
	Generation int64  `json:"generation,omitempty"`
	Sole       bool   `json:"sole,omitempty"`
	Heard      int64  `json:"heard,omitempty"`
	// ByHand says that an operator asks for the role, so it also replaces a change of the single partition.
	ByHand bool `json:"by_hand,omitempty"`
}

// Follow returns the role after an order. last is the partition's last event.
//
// A partition takes each revision once, and never an older one. So a repeated order undoes neither
// start_closed nor a switch of the single partition.
func (p Partition) Follow(o Order, last event.Position) Partition {
	if o.Revision < p.Revision || o.Revision == p.Revision && (!o.ByHand || o.Closed == p.Closed) {
		return p
	}
	p.Revision, p.Leaving, p.Heard = o.Revision, o.Leaving, max(p.Heard, o.Heard)
	if o.Closed {
		p.LastEvent = last
	} else if o.Generation < p.Heard && !o.ByHand {
		return p
	}
	p.Switched, p.Closed, p.Generation, p.Sole = true, o.Closed, o.Generation, o.Sole
	return p
}

// AsOrder returns the order that gives a new database this partition's role. With its revision, the database
// refuses an earlier order that is still on its way.
func (p Partition) AsOrder() Order {
	return Order{
		Revision: p.Revision, Closed: p.Closed, Leaving: p.Leaving, Generation: p.Generation, Sole: p.Sole,
		Heard: p.Heard,
	}
}

// Switch returns the role after a call that reaches the partition without a record: the namespace has none,
// partition 0 has no leader, or the caller has named a single database. now is in ms since 1970.
func (p Partition) Switch(c *Call, now int64) (Partition, error) {
	later := c.Rank.Generation > p.Generation
	switch {
	case !c.Kind.ByHand():
		return p, ErrUnrecorded
	case c.Kind == Yield && !later:
		return p, nil
	case c.Kind == Yield || c.Kind == Close:
		p.Closed, p.Heard = true, max(p.Heard, c.Rank.Generation)
	case p.Leaving:
		return p, errLeaving("another cluster")
	case p.Closed || !p.Switched || later:
		p.Closed, p.Sole = false, c.Kind == Take
		p.Generation = max(cmp.Or(c.Rank.Generation, now), p.Generation+1)
	}
	p.Switched = true
	return p, nil
}
