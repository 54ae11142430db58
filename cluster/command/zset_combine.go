package command

import (
	"bytes"
	"cmp"
	"math"
	"slices"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command/keyevent"
)

const (
	zunionComplexity = "O(N)+O(M*log(M)), N being the sum of the sizes and M the size of the result"
	zinterComplexity = "O(N*K)+O(M*log(M)), N being the size of the smallest of K sets and M the size of the result"
	zdiffComplexity  = "O(N*K)+O(M*log(M)), N being the size of the first of K sets and M the size of the result"
)

// zsetCombines are the commands that combine sorted sets. They also accept plain sets, whose
// members have the score 1.
var zsetCombines = []*Spec{
	{Name: "zunion", Syntax: "numkeys key... [WEIGHTS weight...] [aggregate=AGGREGATE (SUM|MIN|MAX|COUNT@8.8.0)] [WITHSCORES]",
		Arity: -3, Flags: ReadOnly | ManyRows | MovableKeys, NumKeys: 1, Scope: ScopeKeys, Run: runZUnion,
		KeyAccess: "RO access", Summary: "Returns the union of sorted sets.", Since: "6.2.0", Group: "sorted-set", Complexity: zunionComplexity},
	{Name: "zinter", Syntax: "numkeys key... [WEIGHTS weight...] [aggregate=AGGREGATE (SUM|MIN|MAX|COUNT@8.8.0)] [WITHSCORES]",
		Arity: -3, Flags: ReadOnly | ManyRows | MovableKeys, NumKeys: 1, Scope: ScopeKeys, Run: runZInter,
		KeyAccess: "RO access", Summary: "Returns the intersection of sorted sets.", Since: "6.2.0", Group: "sorted-set", Complexity: zinterComplexity},
	{Name: "zdiff", Syntax: "numkeys key... [WITHSCORES]",
		Arity: -3, Flags: ReadOnly | ManyRows | MovableKeys, NumKeys: 1, Scope: ScopeKeys, Run: runZDiff,
		KeyAccess: "RO access", Summary: "Returns what is in the first of several sorted sets and in no other.", Since: "6.2.0", Group: "sorted-set", Complexity: zdiffComplexity},
	{Name: "zintercard", Syntax: "numkeys key... [LIMIT limit]",
		Arity: -3, Flags: ReadOnly | ManyRows | MovableKeys, NumKeys: 1, Scope: ScopeKeys, Run: runZInterCard,
		KeyAccess: "RO access", Summary: "Counts the intersection of sorted sets, up to a limit.", Since: "7.0.0", Group: "sorted-set", Complexity: zinterComplexity},
	{Name: "zunionstore", Syntax: "destination numkeys key... [WEIGHTS weight...] [aggregate=AGGREGATE (SUM|MIN|MAX|COUNT@8.8.0)]",
		Arity: -4, Flags: Write | DenyOOM | MovableKeys, FirstKey: 1, LastKey: 1, KeyStep: 1, NumKeys: 2, Scope: ScopeKeys, Run: runZUnionStore,
		Effect: ReplacesKey, Notifies: keyevent.Naming{Change: "zunionstore"},
		KeySpecs: []KeySpec{{Access: storeAccess, Index: 1}, {Access: readAccess, Index: 2, NumKeys: true}},
		Summary:  "Stores the union of sorted sets.", Since: "2.0.0", Group: "sorted-set", Complexity: zunionComplexity},
	{Name: "zinterstore", Syntax: "destination numkeys key... [WEIGHTS weight...] [aggregate=AGGREGATE (SUM|MIN|MAX|COUNT@8.8.0)]",
		Arity: -4, Flags: Write | DenyOOM | MovableKeys, FirstKey: 1, LastKey: 1, KeyStep: 1, NumKeys: 2, Scope: ScopeKeys, Run: runZInterStore,
		Effect: ReplacesKey, Notifies: keyevent.Naming{Change: "zinterstore"},
		KeySpecs: []KeySpec{{Access: storeAccess, Index: 1}, {Access: readAccess, Index: 2, NumKeys: true}},
		Summary:  "Stores the intersection of sorted sets.", Since: "2.0.0", Group: "sorted-set", Complexity: zinterComplexity},
	{Name: "zdiffstore", Syntax: "destination numkeys key...",
		Arity: -4, Flags: Write | DenyOOM | MovableKeys, FirstKey: 1, LastKey: 1, KeyStep: 1, NumKeys: 2, Scope: ScopeKeys, Run: runZDiffStore,
		Effect: ReplacesKey, Notifies: keyevent.Naming{Change: "zdiffstore"},
		KeySpecs: []KeySpec{{Access: storeAccess, Index: 1}, {Access: readAccess, Index: 2, NumKeys: true}},
		Summary:  "Stores what is in the first of several sorted sets and in no other.", Since: "6.2.0", Group: "sorted-set", Complexity: zdiffComplexity},
}

// zcombine holds the arguments of such a command.
type zcombine struct {
	op zcombineOp
	// store: the result becomes the content of Args[1]. card: only its size is replied, up to
	// limit; a limit of 0 means none.
	store, card bool
	limit       int64
	withScores  bool
	aggregate   aggregate
	sources     []zsource
}

type zcombineOp uint8

const (
	zunion zcombineOp = iota
	zinter
	zdiff
)

// aggregate says how the scores of a member in two sets are combined.
type aggregate uint8

const (
	aggregateSum aggregate = iota
	aggregateMin
	aggregateMax
)

// of combines two scores as Redis does. Two infinities that cancel out give 0.
func (a aggregate) of(x, y float64) float64 {
	switch {
	case a == aggregateSum:
		return number(x + y)
	case a == aggregateMin && y < x, a == aggregateMax && y > x:
		return y
	}
	return x
}

// number returns f, or 0 if f is NaN.
func number(f float64) float64 {
	if math.IsNaN(f) {
		return 0
	}
	return f
}

// zsource is one of the sets to combine.
type zsource struct {
	key    []byte
	row    row
	weight float64
	counts bool // AGGREGATE COUNT: each member has the score 1
}

func (s *zsource) size() uint64 {
	if !s.row.live {
		return 0
	}
	return s.row.Count
}

// score returns a member's score before it is weighted.
func (s *zsource) score(e *Element) float64 {
	if s.row.Type == event.TypeSet || s.counts {
		return 1
	}
	return e.Score
}

func runZUnion(c *Context) error      { return c.zcombine(&zcombine{op: zunion}) }
func runZInter(c *Context) error      { return c.zcombine(&zcombine{op: zinter}) }
func runZDiff(c *Context) error       { return c.zcombine(&zcombine{op: zdiff}) }
func runZInterCard(c *Context) error  { return c.zcombine(&zcombine{op: zinter, card: true}) }
func runZUnionStore(c *Context) error { return c.zcombine(&zcombine{op: zunion, store: true}) }
func runZInterStore(c *Context) error { return c.zcombine(&zcombine{op: zinter, store: true}) }
func runZDiffStore(c *Context) error  { return c.zcombine(&zcombine{op: zdiff, store: true}) }

func (c *Context) zcombine(q *zcombine) error {
	if ok, err := c.zcombineArgs(q); !ok {
		return err
	}
	if q.op != zdiff { // scores must be added in the same order as in Redis
		slices.SortStableFunc(q.sources, func(a, b zsource) int { return cmp.Compare(a.size(), b.size()) })
	}
	var all []scored
	var err error
	if q.op == zunion {
		all, err = c.zunited(q)
	} else {
		all, err = c.zcommon(q)
	}
	switch {
	case err != nil:
		return err
	case q.store:
		return c.zsetStore(c.Args[1], all)
	case q.card:
		c.Reply.Int(int64(len(all)))
		return nil
	}
	slices.SortFunc(all, func(a, b scored) int {
		return compareScores(&ScoreKey{Score: a.score, Member: a.member}, &ScoreKey{Score: b.score, Member: b.member})
	})
	c.scoredHead(int64(len(all)), q.withScores)
	for i := range all {
		c.replyScored(all[i].score, all[i].member, q.withScores)
		if err := c.Reply.Part(); err != nil {
			return err
		}
	}
	return nil
}

// zunited returns the union, unordered.
func (c *Context) zunited(q *zcombine) (all []scored, err error) {
	index := map[string]int{}
	for i := range q.sources {
		s := &q.sources[i]
		if !s.row.live {
			continue
		}
		err = c.View.Elements(s.key, &s.row.Meta, Range{}, func(member []byte, e *Element) bool {
			score := number(s.weight * s.score(e))
			if at, ok := index[string(member)]; ok {
				all[at].score = q.aggregate.of(all[at].score, score)
				return true
			}
			index[string(member)] = len(all)
			all = append(all, scored{member: c.hold(member), score: score})
			return c.Reply.Hold(2*len(member) + heldOverhead) // index has a copy
		})
		if err = cmp.Or(err, c.Reply.Err()); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// zcommon returns the intersection or the difference, unordered. These are the members of the first
// set that all others contain, or that none of them contains.
func (c *Context) zcommon(q *zcombine) (all []scored, err error) {
	err = c.eachOfSource(&q.sources[0], func(member []byte, score float64) (more bool, err error) {
		kept, err := c.zkept(q, member, &score)
		if kept && err == nil {
			all = append(all, scored{member: c.hold(member), score: score})
			c.mayHold(member)
			err = c.Reply.Err()
		}
		return err == nil && (q.limit == 0 || int64(len(all)) < q.limit), err
	})
	return all, err
}

// zkept reports whether a member of the first set is in the result. It updates *score to the score
// there.
func (c *Context) zkept(q *zcombine, member []byte, score *float64) (bool, error) {
	if q.op == zinter {
		*score = number(*score * q.sources[0].weight)
	}
	for i := 1; i < len(q.sources); i++ {
		s := &q.sources[i]
		there := false
		var e Element
		if s.row.live {
			var err error
			if e, there, err = c.element(s.key, &s.row, member); err != nil {
				return false, err
			}
		}
		if there != (q.op == zinter) {
			return false, nil
		}
		if there {
			*score = q.aggregate.of(*score, float64(s.score(&e)*s.weight))
		}
	}
	return true, nil
}

// sourcePage is the most members that are read at a time, before they are looked up in the
// other sets.
const sourcePage = 512

// eachOfSource visits the members of a set with their scores before weighting. visit may use the
// view. member is borrowed.
func (c *Context) eachOfSource(s *zsource, visit func(member []byte, score float64) (more bool, err error)) error {
	if !s.row.live {
		return nil
	}
	var text []byte
	var ends []int
	var scores []float64
	var from []byte
	full := func() bool { return len(ends) == sourcePage || len(text) >= pageBytes }
	for {
		text, ends, scores = text[:0], ends[:0], scores[:0]
		err := c.View.Elements(s.key, &s.row.Meta, Range{From: from}, func(member []byte, e *Element) bool {
			text = append(text, member...)
			ends, scores = append(ends, len(text)), append(scores, s.score(e))
			return !full()
		})
		if err != nil {
			return err
		}
		start := 0
		for i, end := range ends {
			if more, err := visit(text[start:end], scores[i]); err != nil || !more {
				return err
			}
			if i == len(ends)-1 {
				from = append(bytes.Clone(text[start:end]), 0)
			}
			start = end
		}
		if !full() {
			return nil
		}
	}
}
