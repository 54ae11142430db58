package command

import (
	"bytes"
	"encoding/binary"
	"errors"

	"github.com/zankv/zankv/cdc/event"
)

// RangeStep is a part of the work of removing or counting a range of keys in one partition. A step
// takes some milliseconds, and its RangeResult names the next one. So the caller sets the pace, knows
// the progress, and continues at a new leader. Clients can't call the steps.
//
// A removal begins with RemoveKeys. A large range is counted first, by TallyKeys, and then goes in one
// OpRange. A small one goes key by key. So does any range, a page a step, if the partition's readers
// need the names of the keys.
type RangeStep byte

// The numbers are sent to other nodes.
const (
	RangeDone  RangeStep = 1 // no further step
	RemoveKeys RangeStep = 2
	TallyKeys  RangeStep = 3
	CountKeys  RangeStep = 4 // for a dry run
)

// RangePageKeys is the number of keys that one step removes by name. A range delete is for more: it
// empties the row cache and the caches of clients, and causes a compaction.
const RangePageKeys = 1000

// Tallier is the View of a leader that counts a range in slices, while its keys change.
type Tallier interface {
	// Tally counts another slice of the keys in [start, end), and returns the count so far. A complete
	// count is that of the applied state. ok is false if the keys have to be removed by name.
	Tally(start, end []byte, now int64) (keys, expiring int64, complete, ok bool, err error)
}

// RangeView is the View of a real partition.
type RangeView interface {
	// CountSlice counts the first keys in [start, end), for some milliseconds. next is the key that
	// follows, or nil.
	CountSlice(start, end []byte) (keys int64, next []byte, err error)
	// Events returns the number of events that the partition has applied.
	Events() uint64
}

// The steps have the name of DelPrefix, because mutations show it. TallyKeys changes nothing, but only
// a leader that takes writes can run it.
var rangeSteps = map[RangeStep]*Spec{
	RemoveKeys: stepSpec(Write|Barrier, (*Context).removeKeys),
	TallyKeys:  stepSpec(Write, (*Context).tallyKeys),
	CountKeys:  stepSpec(ReadOnly, (*Context).countKeys),
}

const stepName = "delprefix"

func stepSpec(flags Flags, step func(c *Context, start, end []byte) (RangeResult, error)) *Spec {
	return &Spec{Name: stepName, Arity: 4, Flags: flags, Scope: ScopeNamespace, Run: func(c *Context) error {
		r, err := step(c, c.Args[2], c.Args[3])
		if err != nil {
			return err
		}
		if v, ok := c.View.(RangeView); ok {
			r.Events = v.Events()
		}
		c.Reply.Bulk(r.append(nil))
		return nil
	}}
}

// Command returns the step for the keys in [start, end). start isn't empty, and an empty end is after
// all keys.
func (s RangeStep) Command(start, end []byte) (*Spec, [][]byte) {
	return rangeSteps[s], [][]byte{[]byte(stepName), {byte(s)}, start, end}
}

// LookupRangeStep returns the Spec for arguments that RangeStep.Command has made, or else nil.
func LookupRangeStep(args [][]byte) *Spec {
	if len(args) != 4 || string(args[0]) != stepName || len(args[1]) != 1 || len(args[2]) == 0 {
		return nil
	}
	if len(args[3]) > 0 && bytes.Compare(args[2], args[3]) >= 0 {
		return nil
	}
	return rangeSteps[RangeStep(args[1][0])]
}

// RangeResult is the reply of a RangeStep, in a bulk string. Numbers are little-endian:
//
//	offset  size
//	0       1     Next
//	1       8     Keys
//	9       8     Tallied
//	17      8     Events
//	25            From
type RangeResult struct {
	// Next is the step that follows. From is the start of its range.
	Next RangeStep
	From []byte
	// Keys were removed by this step, or counted by CountKeys. Like DBSIZE, it includes expired keys
	// that were still stored. Tallied is the number of keys counted so far for a range delete.
	Keys, Tallied int64
	// Events is the number of the partition's events before the step's own one.
	Events uint64
}

const rangeResultBytes = 25

func (r *RangeResult) append(dst []byte) []byte {
	dst = append(dst, byte(r.Next))
	for _, n := range [...]uint64{uint64(r.Keys), uint64(r.Tallied), r.Events} {
		dst = binary.LittleEndian.AppendUint64(dst, n)
	}
	return append(dst, r.From...)
}

// ParseRangeResult parses the content of a step's reply. From points into it.
func ParseRangeResult(p []byte) (r RangeResult, ok bool) {
	if len(p) < rangeResultBytes {
		return r, false
	}
	le := binary.LittleEndian
	r = RangeResult{
		Next: RangeStep(p[0]), Keys: int64(le.Uint64(p[1:])), Tallied: int64(le.Uint64(p[9:])),
		Events: le.Uint64(p[17:]), From: p[rangeResultBytes:],
	}
	return r, r.Next == RangeDone || rangeSteps[r.Next] != nil && len(r.From) > 0
}

// tally is Tallier.Tally on any view. Another cluster needs a tombstone for each key.
func (c *Context) tally(start, end []byte) (keys, expiring int64, complete, ok bool, err error) {
	v, ok := c.View.(Tallier)
	if !ok || c.Replicates {
		return 0, 0, false, false, nil
	}
	return v.Tally(start, end, c.Now)
}

func (c *Context) tallyKeys(start, end []byte) (RangeResult, error) {
	keys, _, complete, ok, err := c.tally(start, end)
	r := RangeResult{Next: RemoveKeys, From: start, Tallied: keys}
	if ok && !complete {
		r.Next = TallyKeys
	}
	return r, err
}

// removeKeys is a barrier, so the applied state has all changes before its own.
func (c *Context) removeKeys(start, end []byte) (RangeResult, error) {
	keys, expiring, complete, ok, err := c.tally(start, end)
	switch {
	case err != nil:
		return RangeResult{}, err
	case ok && !complete:
		return RangeResult{Next: TallyKeys, From: start, Tallied: keys}, nil
	case ok && keys > RangePageKeys:
		c.out = event.Mutation{
			Op: event.OpRange, Key: start, Value: end,
			Count: uint64(keys), Before: event.Before{Expiring: uint64(expiring)},
		}
		c.Tx.Emit(&c.out)
		return RangeResult{Next: RangeDone, Keys: keys}, nil
	}
	keys, next, err := c.deleteKeys(start, end, RangePageKeys)
	return pageResult(RemoveKeys, keys, next), err
}

func (c *Context) countKeys(start, end []byte) (RangeResult, error) {
	v, ok := c.View.(RangeView)
	if !ok {
		return RangeResult{}, errors.New("command: the view can't count keys")
	}
	keys, next, err := v.CountSlice(start, end)
	return pageResult(CountKeys, keys, next), err
}

func pageResult(step RangeStep, keys int64, next []byte) RangeResult {
	if next == nil {
		step = RangeDone
	}
	return RangeResult{Next: step, From: next, Keys: keys}
}
