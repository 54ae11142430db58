package command

import (
	"bytes"
	"cmp"

	"github.com/zankv/zankv/cdc/event"
)

// operand is one of the sets that a command combines.
type operand struct {
	key  []byte
	meta event.Meta
	size uint64 // 0 if the key is absent
}

// operands looks up the sets at keys. If one key holds another type, it replies WRONGTYPE and ok is
// false.
func (c *Context) operands(keys [][]byte) (sets []operand, ok bool, err error) {
	if !c.Reply.Hold(len(keys) * operandBytes) {
		return nil, false, c.Reply.Err()
	}
	sets = make([]operand, len(keys))
	for i, key := range keys {
		r, ok, err := c.lookType(key, event.TypeSet)
		if !ok {
			return nil, false, err
		}
		sets[i].key = key
		if r.live {
			sets[i].meta, sets[i].size = r.Meta, r.Count
		}
	}
	return sets, true, nil
}

const (
	// pageMembers and pageBytes limit an iterator's page. iteratorBytes is the approximate limit for
	// the pages of all iterators of a command.
	pageMembers   = 256
	pageBytes     = 64 << 10
	iteratorBytes = 16 << 20
	// operandBytes is about what a command keeps for each set that it combines.
	operandBytes = 256
)

// memberIterator iterates over a set's members in byte order. It copies them page by page, because members
// are borrowed from the view only for a call, and the command reads several sets in turn.
type memberIterator struct {
	view  View
	reply *Reply // pays for the page
	set   *operand
	most  int    // page size in bytes, which the last member may exceed
	buf   []byte // the page's members
	ends  []int  // the members' ends in buf
	at    int    // index of the current member
	from  []byte // start of the next page
	ended bool   // there is no next page
}

// newMemberIterator returns an iterator at the first member. n is the number of iterators that the command
// uses.
func (c *Context) newMemberIterator(set *operand, n int) (*memberIterator, error) {
	p := &memberIterator{view: c.View, reply: c.Reply, set: set, ended: set.size == 0}
	p.most = min(pageBytes, iteratorBytes/n)
	return p, p.readPage()
}

// readPage reads the next page.
func (p *memberIterator) readPage() error {
	p.buf, p.ends, p.at = p.buf[:0], p.ends[:0], 0
	if p.ended {
		return nil
	}
	p.ended = true
	had := cap(p.buf) + cap(p.from)
	err := p.view.Elements(p.set.key, &p.set.meta, Range{From: p.from}, func(member []byte, _ *Element) bool {
		if len(p.ends) == pageMembers || len(p.buf) >= p.most {
			p.ended = false
			p.from = append(p.from[:0], member...)
			return false
		}
		p.buf = append(p.buf, member...)
		p.ends = append(p.ends, len(p.buf))
		return true
	})
	p.reply.Hold(cap(p.buf) + cap(p.from) - had)
	return cmp.Or(err, p.reply.Err())
}

// member returns the current member, which is valid until the iterator moves. ok is false after the
// last one.
func (p *memberIterator) member() (m []byte, ok bool) {
	if p.at >= len(p.ends) {
		return nil, false
	}
	start := 0
	if p.at > 0 {
		start = p.ends[p.at-1]
	}
	return p.buf[start:p.ends[p.at]], true
}

// next advances to the next member.
func (p *memberIterator) next() error {
	if p.at++; p.at == len(p.ends) {
		return p.readPage()
	}
	return nil
}

// seek advances to the first member ≥ m.
func (p *memberIterator) seek(m []byte) error {
	for {
		is, ok := p.member()
		if !ok || bytes.Compare(is, m) >= 0 {
			return nil
		}
		if p.at++; p.at < len(p.ends) {
			continue
		}
		if !p.ended && bytes.Compare(p.from, m) < 0 {
			p.from = append(p.from[:0], m...)
		}
		if err := p.readPage(); err != nil {
			return err
		}
	}
}

// probeRatio is the cost of a look-up in steps of an iteration. If a set is larger than the other
// one by more than this factor, it is cheaper to look up each member of the other than to iterate
// over both.
const probeRatio = 8

// filter reports whether a set has the given members, which must come in byte order.
type filter struct {
	view     View
	set      *operand
	iterator *memberIterator // nil if each member is looked up
}

// newFilters returns a filter for each set. base is the largest number of members to be filtered.
func (c *Context) newFilters(sets []operand, base uint64) (all []filter, err error) {
	all = make([]filter, len(sets))
	for i := range sets {
		all[i] = filter{view: c.View, set: &sets[i]}
		if sets[i].size/probeRatio <= base {
			if all[i].iterator, err = c.newMemberIterator(&sets[i], len(sets)+1); err != nil {
				return nil, err
			}
		}
	}
	return all, nil
}

// has reports whether the set has m.
func (f *filter) has(m []byte) (ok bool, err error) {
	if f.iterator == nil {
		_, ok, err = f.view.Element(f.set.key, &f.set.meta, m)
		return ok, err
	}
	if err = f.iterator.seek(m); err != nil {
		return false, err
	}
	is, ok := f.iterator.member()
	return ok && bytes.Equal(is, m), nil
}
