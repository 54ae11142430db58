package partition

import (
	"bytes"
	"cmp"

	"github.com/zankv/zankv/cdc/event"
	"github.com/zankv/zankv/cluster/command"
)

// ends holds bounds on the members of sorted sets, as found by the goroutine's reads. No member is
// before low, and none is at or after high, in applied state and the open batch together.
//
// A sorted set that serves as a queue is popped at one end. Popped members leave the engine's
// deletion markers, and removed rows in the overlay, until they are compacted away. A read from the
// very end would walk over them each time, so that a pop would take time in proportion to the
// number of earlier pops.
//
// The bounds hold as long as noteEmitted sees every change, which is during one term of this
// leader. A rollback or a dropped batch clears them all. They aren't used for keys that another
// batch has in flight, because applied state still has the members that the batch removes.
type ends struct {
	term uint64
	keys map[string]*keyEnds
}

type keyEnds struct {
	generation uint64
	low, high  *command.ScoreKey
}

// maxEnds bounds the number of keys with known ends.
const maxEnds = 4096

func (e *ends) forget() { clear(e.keys) }

// of returns the known ends of a key in its current generation, and creates an empty entry if there
// is none.
func (e *ends) of(key []byte, m *event.Meta, term uint64) *keyEnds {
	if e.term != term || len(e.keys) >= maxEnds {
		e.forget()
		e.term = term
	}
	k := e.keys[string(key)]
	if k == nil || k.generation != m.Generation {
		k = &keyEnds{generation: m.Generation}
		if e.keys == nil {
			e.keys = make(map[string]*keyEnds)
		}
		e.keys[string(key)] = k
	}
	return k
}

// noteEmitted drops the bounds that an added member exceeds.
func (e *ends) noteEmitted(m *event.Mutation) {
	if m.Op != event.OpZAdd || len(e.keys) == 0 {
		return
	}
	k := e.keys[string(m.Key)]
	if k == nil {
		return
	}
	for i := range m.Elements {
		at := command.ScoreKey{Score: m.Elements[i].Score, Member: m.Elements[i].Sub}
		if k.low != nil && compareScores(&at, k.low) < 0 {
			k.low = nil
		}
		if k.high != nil && compareScores(&at, k.high) >= 0 {
			k.high = nil
		}
	}
}

// narrow cuts a range to the bounds. It reports whether the range starts, in its direction, at the
// end of the set.
func (k *keyEnds) narrow(in *command.ScoreRange) (fromEnd bool) {
	low := in.From == nil || k.low != nil && compareScores(in.From, k.low) <= 0
	if low && k.low != nil {
		in.From = k.low
	}
	high := in.To == nil || k.high != nil && compareScores(in.To, k.high) >= 0
	if high && k.high != nil {
		in.To = k.high
	}
	if in.Reverse {
		return high
	}
	return low
}

// found records the first member that a read from an end of the set returned.
func (k *keyEnds) found(reverse bool, score float64, member []byte) {
	if reverse { // high is exclusive: use the next possible member
		k.high = &command.ScoreKey{Score: score, Member: append(bytes.Clone(member), 0)}
		return
	}
	if k.low == nil || k.low.Score != score || !bytes.Equal(k.low.Member, member) {
		k.low = &command.ScoreKey{Score: score, Member: bytes.Clone(member)}
	}
}

func compareScores(a, b *command.ScoreKey) int {
	return cmp.Or(cmp.Compare(a.Score, b.Score), bytes.Compare(a.Member, b.Member))
}

// scores reads from an end of a set where the end was found last.
func (v *flightView) scores(key []byte, m *event.Meta, in command.ScoreRange, visit func(float64, []byte) bool) error {
	at, flying := v.eval.flights.keys[string(key)]
	if flying && at.batch != v.eval.proposer.open || in.Skip > 0 || m.Generation == 0 {
		return v.elements(key).Scores(key, m, in, visit)
	}
	k := v.ends.of(key, m, v.eval.proposer.term)
	if !k.narrow(&in) {
		return v.elements(key).Scores(key, m, in, visit)
	}
	first := true
	return v.elements(key).Scores(key, m, in, func(score float64, member []byte) bool {
		if first {
			first = false
			k.found(in.Reverse, score, member)
		}
		return visit(score, member)
	})
}
