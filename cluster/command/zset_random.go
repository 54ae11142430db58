package command

import (
	"cmp"
	"math"
	"slices"

	"github.com/zankv/zankv/cdc/event"
)

// randomPage is the number of members, with repeats, that are drawn before they are read and
// replied. It limits the members held in memory.
const randomPage = 1000

func runZRandMember(c *Context) error {
	n, withScores, ok := c.randomOptions("withscores")
	if !ok {
		return nil
	}
	r, ok, err := c.lookType(c.Args[1], event.TypeZSet)
	switch {
	case !ok:
		return err
	case len(c.Args) == 2:
		return c.replyOne(r)
	case !r.live || n == 0:
		c.Reply.Array(0)
		return nil
	case n < 0:
		return c.replyRepeated(r, -n, withScores)
	}
	n = min(n, int64(r.Count))
	c.scoredHead(n, withScores)
	var gone error
	err = c.visitSome(r, uint64(n), func(member []byte, e *Element) bool {
		c.replyScored(e.Score, member, withScores)
		gone = c.Reply.Part()
		return gone == nil
	})
	return cmp.Or(err, gone)
}

// randomOptions parses the count and the option word, WITHVALUES or WITHSCORES. ok is false if an
// error was replied.
func (c *Context) randomOptions(word string) (n int64, with, ok bool) {
	if len(c.Args) == 2 {
		return 1, false, true
	}
	if n, ok = c.countArg(2); !ok {
		return 0, false, false
	}
	with = len(c.Args) == 4 && equalFold(c.Args[3], word)
	switch {
	case len(c.Args) > 3 && !with:
		c.Reply.Error(ErrSyntax)
	case with && (n < -math.MaxInt64/2 || n > math.MaxInt64/2):
		c.Reply.Error(ErrCountDoubled)
	default:
		return n, with, true
	}
	return 0, false, false
}

// replyRepeated replies n random members, each drawn from the whole set.
func (c *Context) replyRepeated(r *row, n int64, withScores bool) error {
	c.scoredHead(n, withScores)
	if sample := c.sampler(r, uint64(n)); sample != nil {
		return c.repeatSampled(sample, uint64(n), func(member []byte, e *Element) {
			c.replyScored(e.Score, member, withScores)
		})
	}
	d := c.drawing()
	drawn := make([]uint64, min(n, randomPage))
	for ; n > 0; n -= int64(len(drawn)) {
		drawn = drawn[:min(n, randomPage)]
		for i := range drawn {
			drawn[i] = d.below(r.Count)
		}
		if err := c.replyDrawn(r, drawn, withScores); err != nil {
			return err
		}
	}
	return nil
}

// replyDrawn replies the members at the drawn indexes, in the order of the draw.
func (c *Context) replyDrawn(r *row, drawn []uint64, withScores bool) error {
	at := slices.Clone(drawn)
	slices.Sort(at)
	at = slices.Compact(at)
	members := make([]scored, 0, len(at))
	c.Reply.spent.held = 0 // the members of the last draw are garbage
	err := c.visitPicks(r, sortedPicks(at), func(member []byte, e *Element) bool {
		members = append(members, scored{member: c.hold(member), score: e.Score})
		return c.Reply.Hold(len(member))
	})
	if err = cmp.Or(err, c.Reply.Err()); err != nil {
		return err
	}
	for _, place := range drawn {
		i, _ := slices.BinarySearch(at, place)
		c.replyScored(members[i].score, members[i].member, withScores)
		if err := c.Reply.Part(); err != nil {
			return err
		}
	}
	return nil
}
