package event

import (
	"bytes"
	"slices"
)

// The chain covers the order of a mutation's elements. Some ops show their elements as the members of
// an object, and a program that sorts JSON keys loses that order. The validator then searches for an
// order that gives the chain. Only the right content has one.

// These bound the search in one event to some 100 ms.
const (
	maxOrders = 40320    // those of eight elements
	maxHashed = 64 << 20 // bytes
)

// Reordered reports whether another program has changed the order of a line's JSON keys, as jq -S and
// PostgreSQL's jsonb do.
func Reordered(line []byte) bool {
	return !bytes.HasPrefix(line, []byte(`{"cluster":`)) && !bytes.HasPrefix(line, []byte(debeziumPrefix))
}

// Unproved returns the number of events and rows whose content AnyOrder left unchecked, because it has
// too many orders, and the position of the first one.
func (v *Validator) Unproved() (n int, first Position) { return v.unproved, v.firstUnproved }

// lostOrders has the mutations of an event whose elements may have been in another order.
type lostOrders struct {
	lost []lostOrder
	// orders is the number of their combinations, or some number above maxOrders.
	orders int
	bytes  int // of their elements
	names  Names
}

type lostOrder struct {
	seq uint32
	// sorted is the digest with the elements in byte order, which whole keys and streams have.
	sorted Digest
	// mutation is a copy. It is kept only while there are at most maxOrders.
	mutation *Mutation
}

// add remembers a line's mutation, if it shows several elements as an object. seq is its number among
// the digests.
func (o *lostOrders) add(l *Line, seq uint32, names Names, scratch *Scratch) {
	m := l.Mutation
	object := m.Op == OpHSet || m.Op.shows(hasScores) || m.Op.shows(hasSegments) || m.Op.shows(hasRowStrings)
	if !object || len(m.Elements) < 2 || len(o.lost) > 0 && seq <= o.lost[len(o.lost)-1].seq {
		return
	}
	m.Elements = slices.Clone(m.Elements)
	slices.SortFunc(m.Elements, func(a, b Element) int { return bytes.Compare(a.Sub, b.Sub) })
	one := lostOrder{seq: seq, sorted: DigestOf(&m, names, scratch)}
	for n := 1; n <= len(m.Elements) && o.orders <= maxOrders; n++ {
		o.orders = max(o.orders, 1) * n
	}
	if o.orders <= maxOrders {
		m.Key, m.Value = bytes.Clone(m.Key), bytes.Clone(m.Value)
		for i := range m.Elements {
			e := &m.Elements[i]
			e.Sub, e.Value = bytes.Clone(e.Sub), bytes.Clone(e.Value)
			o.bytes += len(e.Sub) + len(e.Value)
		}
		if m.Origin != nil {
			m.Origin = new(*m.Origin)
		}
		one.mutation = &m
	}
	o.lost, o.names = append(o.lost, one), names
}

// chainInAnyOrder returns the chain that compute gives for digests. If that isn't claimed, it tries
// other orders, and may change digests.
func (v *Validator) chainInAnyOrder(o *lostOrders, digests []Digest, claimed *Stamp, compute func() Chain) Chain {
	given := compute()
	if given == claimed.Chain || len(o.lost) == 0 {
		return given
	}
	for _, one := range o.lost {
		digests[one.seq] = one.sorted
	}
	fits := func() bool { return compute() == claimed.Chain }
	switch {
	case fits():
	case o.orders > maxOrders || o.orders*(o.bytes+len(digests)*len(Digest{})) > maxHashed:
		if v.unproved++; v.unproved == 1 {
			v.firstUnproved = claimed.Position
		}
	case !v.tryOrders(o.lost, o.names, digests, fits):
		return given
	}
	return claimed.Chain
}

// tryOrders puts the digests of all orders of some mutations into digests, until fits returns true.
func (v *Validator) tryOrders(lost []lostOrder, names Names, digests []Digest, fits func() bool) bool {
	if len(lost) == 0 {
		return fits()
	}
	m := lost[0].mutation
	return permute(m.Elements, func() bool {
		digests[lost[0].seq] = DigestOf(m, names, &v.scratch)
		return v.tryOrders(lost[1:], names, digests, fits)
	})
}

// permute puts elements into each order, until done returns true.
func permute(elements []Element, done func() bool) bool {
	if len(elements) < 2 {
		return done()
	}
	for i := range elements {
		elements[0], elements[i] = elements[i], elements[0]
		if permute(elements[1:], done) {
			return true
		}
		elements[0], elements[i] = elements[i], elements[0]
	}
	return false
}
