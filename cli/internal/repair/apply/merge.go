package apply

import (
	"cmp"
	"fmt"
	"time"

	"github.com/zankv/zankv/cli/internal/repair/plan"
	"github.com/zankv/zankv/cluster/command/rdb"
)

// Since has the changes of a key since its plan was made, as far as its content can't show them. A nil Since means
// that they are unknown. Then a line neither creates its key by a patch, nor adds to a key that was absent.
type Since struct {
	// Replaced means that a client has written or removed the whole key, and Expired that the key has expired.
	Replaced, Expired bool
	// Emptied means that the key has lost its last element. ExpireAt is the expiry that it would have otherwise.
	Emptied  bool
	ExpireAt int64
	// Removed has the elements that a client has removed, or given an expiry.
	Removed map[string]bool
}

// NeedsSince reports whether a line can put back something that a client has removed since the plan.
func NeedsSince(e *plan.Entry) bool {
	return e.Choice == plan.Put && (e.Patch != nil || e.Sum == absentSum && e.Dump != nil)
}

// yielded counts the registers of a line that stay as clients have written them.
type yielded struct {
	elements int
	expiry   bool
}

func (y *yielded) add(more yielded) {
	y.elements, y.expiry = y.elements+more.elements, y.expiry || more.expiry
}

// String returns a text for Outcome.Left.
func (y *yielded) String() string {
	switch {
	case y.elements > 0 && y.expiry:
		return fmt.Sprintf("%v in its expiry and %d of these elements; the others are written", ErrChanged, y.elements)
	case y.elements > 0:
		return fmt.Sprintf("%v in %d of these elements; the others are written", ErrChanged, y.elements)
	case y.expiry:
		return fmt.Sprintf("%v in its expiry, which stays", ErrChanged)
	}
	return ""
}

// creation returns the patch that adds the elements and the expiry of a content, or nil if it has no such elements.
func creation(c *Content) *plan.Patch {
	v, err := rdb.Decode(c.Dump, MaxPayload)
	if err != nil || v.Type.RemoveOp() == 0 {
		return nil
	}
	p := &plan.Patch{Type: v.Type}
	if c.ExpireAt != 0 {
		p.Expiry = &[2]int64{plan.After: c.ExpireAt}
	}
	for _, item := range v.Items {
		states := [2]*plan.Element{plan.After: plan.NewElement(item.Value, item.Score)}
		p.Elements = append(p.Elements, plan.ElementChange{Name: item.Name, States: states})
	}
	return p
}

// merge returns the changes that write those registers of a patch which no client has written since the plan.
func merge(o *Outcome, p *plan.Patch, old *Content, since *Since) (changes []*Change) {
	since = cmp.Or(since, &Since{})
	existed := o.Entry.Patch != nil
	has, fits := old.elementsIn(p)
	if !fits || existed && old.Dump == nil && !since.Emptied {
		o.Left = ErrChanged.Error()
		return nil
	}
	rest := &plan.Patch{Type: p.Type}
	for _, e := range p.Elements {
		switch present := has[string(e.Name)]; {
		case e.States[plan.After].Equal(present):
		case e.States[plan.Before].Equal(present) && !since.Removed[string(e.Name)]:
			rest.Elements = append(rest.Elements, e)
		default:
			o.yielded.elements++
		}
	}
	var at int64
	if at, o.yielded.expiry = mergeExpiry(p, old, since); at != old.ExpireAt && (old.Dump != nil || !rest.Empty()) {
		rest.Expiry = &[2]int64{old.ExpireAt, at}
	}
	// An expiry in the past would remove the elements of the clients, too.
	lapsed := rest.Expiry != nil && at != 0 && at <= time.Now().UnixMilli()
	if o.Equal = rest.Empty() && o.yielded == (yielded{}); o.Equal {
		return nil
	}
	if lapsed || since.Replaced || existed && since.Expired {
		o.Left = ErrChanged.Error()
		return nil
	}
	for i, part := range rest.Split() {
		changes = append(changes, patchChange(o.Entry.Key, part, i == 0 && old.Dump == nil))
	}
	return changes
}

// mergeExpiry returns the expiry that a key gets from a patch. yields means that a client's expiry stays.
func mergeExpiry(p *plan.Patch, old *Content, since *Since) (at int64, yields bool) {
	// Without the damage, the key would have kept other elements, and with them its expiry.
	if at = old.ExpireAt; at == 0 && since.Emptied {
		at = since.ExpireAt
	}
	if p.Expiry != nil && at == p.Expiry[plan.Before] {
		return p.Expiry[plan.After], false
	}
	return at, p.Expiry != nil && at != p.Expiry[plan.After]
}

// elementsIn returns the present states of a patch's elements. fits is false if the key has another type.
func (c *Content) elementsIn(p *plan.Patch) (has map[string]*plan.Element, fits bool) {
	if c.Dump == nil {
		return nil, p.Type.RemoveOp() != 0
	}
	v, err := rdb.Decode(c.Dump, MaxPayload)
	if err != nil || v.Type != p.Type {
		return nil, false
	}
	has = make(map[string]*plan.Element, len(p.Elements))
	for _, e := range p.Elements {
		has[string(e.Name)] = nil
	}
	for _, item := range v.Items {
		if _, wanted := has[string(item.Name)]; wanted {
			has[string(item.Name)] = plan.NewElement(item.Value, item.Score)
		}
	}
	return has, true
}
