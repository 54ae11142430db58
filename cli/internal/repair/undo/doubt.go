package undo

import (
	"cmp"
	"maps"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
)

// doubt keeps the earlier values of the damaged registers that good changes have overwritten. The log doesn't show
// whether such a write had a condition, or whether its client had read the damage.
type doubt struct {
	// why describes the first such change; "" if there is none.
	why string
	// lasting is unset while each of them has written the earlier value, as apply does.
	lasting bool
	// skipper is a later command that may have named a damaged element without logging it, or "".
	skipper string
	// added and removed say what the bad changes may have done to elements.
	added, removed bool

	whole    *content
	elements map[string]element
	kind     event.Type // of the elements
	expireAt *int64
}

func (d *doubt) raise(c *change, lasting bool) {
	d.why, d.lasting = cmp.Or(d.why, "a later "+c.name()+" may have depended on the damage"), d.lasting || lasting
}

func (d *doubt) noteDamage(c *change) {
	d.added = d.added || !c.Op.Removes() && c.Op != event.OpDel && c.Op != event.OpRange
	d.removed = d.removed || !c.by(thorough) && c.Command != "sadd" && c.Command != "zadd"
}

// noteElements takes a good change of elements. A removal skips only absent ones, and SADD only present ones.
func (d *doubt) noteElements(c *change) {
	switch {
	case c.by(thorough):
	case c.by(command.OverwritesElements) && c.Op == event.OpSAdd && !d.added:
	case c.by(command.OverwritesElements) && c.Op != event.OpSAdd && !d.removed:
	default:
		d.skipper = c.name()
	}
}

// noteRepair raises the doubt if a skipper's elements may be among those that the plan changes.
func (d *doubt) noteRepair(present, future *content) {
	if d.skipper != "" && !present.sameValue(future) {
		d.why, d.lasting = cmp.Or(d.why, "a later "+d.skipper+" may have skipped a damaged element"), true
	}
}

// remains reports whether the doubt concerns more than the elements that spare has taken out of it.
func (d *doubt) remains() bool {
	return len(d.elements) > 0 || d.whole != nil || d.expireAt != nil || d.skipper != ""
}

// keepWhole takes a content whose body doesn't change any more.
func (d *doubt) keepWhole(earlier content) {
	if d.whole == nil {
		d.whole = d.earlier(&earlier)
	}
}

func (d *doubt) keepElement(kind event.Type, name string, earlier element) {
	if d.elements == nil {
		d.elements, d.kind = map[string]element{}, kind
	}
	if _, has := d.elements[name]; !has && d.whole == nil && kind == d.kind {
		d.elements[name] = earlier
	}
}

func (d *doubt) keepExpiry(earlier int64) { d.expireAt = cmp.Or(d.expireAt, &earlier) }

// earlier returns a repaired content with the earlier values.
func (d *doubt) earlier(repaired *content) *content {
	if d.whole != nil {
		return d.whole
	}
	c := *repaired
	if c.elements = maps.Clone(c.elements); d.elements != nil && c.kind != d.kind {
		c = content{kind: d.kind}
	}
	for name, e := range d.elements {
		c.set(name, e)
	}
	if c.dropIfEmpty(); d.expireAt != nil {
		c.expireAt = *d.expireAt
	}
	return &c
}

func (d *doubt) size() int {
	return (&content{elements: d.elements}).size() + cmp.Or(d.whole, &content{}).size()
}
