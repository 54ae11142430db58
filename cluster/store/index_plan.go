package store

import (
	"bytes"
	"slices"

	"github.com/zankv/zankv/cluster/engine"
	"github.com/zankv/zankv/cluster/store/index"
)

// plan is a set of conditions, at least one of which each match of a query meets.
type plan struct {
	leaves []*index.Node
	fields []int // of those, each once
	// rows are the ranges of their entries, in order.
	rows []index.Span
	// patterns says that the ranges have entries that meet no condition.
	patterns bool
}

// choose returns the leaves of a plan for a condition. ok is false if all keys have to be checked.
func (r *searcher) choose(n *index.Node) (leaves []*index.Node, ok bool) {
	switch n.Op {
	case index.Leaf:
		return []*index.Node{n}, true
	case index.Missing:
		return []*index.Node{n}, r.index.listsMissing(n.Field)
	case index.Not:
		return nil, false
	}
	var choices [][]*index.Node
	for _, operand := range n.Operands {
		if leaves, ok := r.choose(operand); ok {
			choices = append(choices, leaves)
		} else if n.Op == index.Or {
			return nil, false
		}
	}
	switch {
	case n.Op == index.Or:
		return slices.Concat(choices...), true
	case len(choices) == 0:
		return nil, false
	}
	return r.smallest(choices), true
}

// smallest returns the choice with the fewest entries. It counts all of them up to a limit that grows
// until one stays below it. So it reads a small multiple of what the best one costs.
func (r *searcher) smallest(choices [][]*index.Node) []*index.Node {
	if len(choices) == 1 {
		return choices[0]
	}
	plans := make([]plan, len(choices))
	for i, leaves := range choices {
		plans[i] = r.plan(leaves)
	}
	for limit := int64(64); r.proceed(); limit *= 8 {
		best, fewest := -1, limit
		for i := range plans {
			if n := r.count(plans[i].rows, fewest); n < fewest {
				best, fewest = i, n
			}
		}
		if best >= 0 {
			return choices[best]
		}
	}
	return nil
}

// count counts the rows in ranges, up to a limit.
func (r *searcher) count(ranges []index.Span, limit int64) (n int64) {
	for _, span := range ranges {
		if n >= limit || !r.proceed() {
			break
		}
		r.iterate(span, func(it engine.Iterator) int64 {
			before := n
			for it.Valid() && n < limit && r.proceed() {
				n += it.Skip(min(limit-n, stepRows), nil)
			}
			return n - before
		})
	}
	return n
}

func (r *searcher) plan(leaves []*index.Node) plan {
	p := plan{leaves: leaves}
	for _, leaf := range leaves {
		if !slices.Contains(p.fields, leaf.Field) {
			p.fields, p.rows = append(p.fields, leaf.Field), append(p.rows, r.index.kindRange(leaf.Field, entryMany))
		}
		if leaf.Op == index.Missing {
			p.rows = append(p.rows, r.index.kindRange(leaf.Field, entryMissing))
			continue
		}
		terms := r.index.kindRange(leaf.Field, entryTerm)
		if len(leaf.Patterns) > 0 {
			p.rows, p.patterns = append(p.rows, terms), true
			continue
		}
		most := r.index.termBytes(leaf.Field)
		for _, s := range leaf.Spans {
			rows := terms
			rows.From = appendEscapedPrefix(bytes.Clone(terms.From), s.From[:min(len(s.From), most)])
			if len(s.To) > most { // the entries of longer terms end where the bound is cut
				s.To = append(s.To[:most:most], 0)
			}
			if s.To != nil {
				rows.To = appendEscapedPrefix(bytes.Clone(terms.From), s.To)
			}
			p.rows = append(p.rows, rows)
		}
	}
	p.rows = index.Union(p.rows)
	return p
}

// wants reports whether an entry within the plan's ranges makes its key a candidate.
func (p *plan) wants(x *secondary, e *indexEntry) bool {
	if !p.patterns || e.kind != entryTerm || len(e.term) == x.termBytes(e.field) {
		return true
	}
	return slices.ContainsFunc(p.leaves, func(leaf *index.Node) bool { return leaf.Field == e.field && leaf.Has(e.term) })
}

// A range is littered if it has more deleted entries than live ones, by leastLitter. It is reported when the
// searches of its index have passed over litterBudget of them: they have then lost about the time that a
// compaction takes. So a range that is rarely read costs no compaction.
const (
	leastLitter  = 64
	litterBudget = 1 << 20
)

// iterate calls read with an iterator on the first row of a range of entries, if there is one. read returns
// the number of rows that it has passed. iterate reports the part that was read if that is littered.
func (r *searcher) iterate(span index.Span, read func(engine.Iterator) int64) {
	it, err := r.snap.reader.NewIterator(span.From, span.To)
	if err != nil {
		r.fail(iterateError(span.From, err))
		return
	}
	defer it.Close()
	counter, counts := it.(engine.DeletionCounter)
	if counts {
		counter.CountDeleted()
	}
	var live int64
	if it.First() {
		live = read(it)
	}
	r.fail(iterateError(span.From, it.Err()))
	if !counts || r.OnLitter == nil {
		return
	}
	if deleted := counter.Deleted(); deleted < live+leastLitter || r.index.litter.Add(deleted) < litterBudget {
		return
	}
	r.index.litter.Store(0)
	rows := engine.Range{Lower: span.From, Upper: span.To}
	if it.Valid() {
		rows.Upper = append(bytes.Clone(it.Key()), 0)
	}
	r.OnLitter(rows)
}
